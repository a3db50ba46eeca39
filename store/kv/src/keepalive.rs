//! TCP keepalive, with which a connection notices that the other host is gone.

use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;

/// Begins to probe after `idle`. Systems give up after about ten probes, so the connection fails after about twice that
/// time. Their default interval would add more than ten minutes.
pub(crate) fn enable(socket: &TcpStream, idle: Duration) {
    let keepalive = TcpKeepalive::new().with_time(idle).with_interval(idle / 10);
    // The connection works even if the system rejects this option.
    let _ = SockRef::from(socket).set_tcp_keepalive(&keepalive);
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn probes_have_an_interval_that_fits_the_idle_time() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        enable(&stream, Duration::from_secs(30));

        let socket = SockRef::from(&stream);
        assert_eq!(socket.tcp_keepalive_time().unwrap(), Duration::from_secs(30));
        assert_eq!(socket.tcp_keepalive_interval().unwrap(), Duration::from_secs(3));
    }
}
