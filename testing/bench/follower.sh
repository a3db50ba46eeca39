#!/bin/sh
# Measures large writes on the service's leader and on a follower, with 100 Mbit/s to each node. Needs root and iproute2.
# It passes its options to `service.sh`.
set -eu
cd "$(dirname "$0")/../.."
cargo build --release --locked -p quorate-bench-store --bin service

# In a network namespace of its own, which has so few ports that each can have a rate limit.
exec unshare --net sh -eus -- "$@" <<'EOF'
ip link set lo up
echo 40000 40063 >/proc/sys/net/ipv4/ip_local_port_range
tc qdisc add dev lo root handle 1: htb
for port in $(seq 40000 40063); do
    class=1:$(printf %x "$port")
    tc class add dev lo parent 1: classid "$class" htb rate 100mbit quantum 65536
    tc filter add dev lo parent 1: protocol ip prio 1 u32 match ip dport "$port" 0xffff flowid "$class"
done

for node in leader follower; do
    echo "Callers on the $node:"
    "${CARGO_TARGET_DIR:-target}/release/service" --engines memory --load 100000 64 16 --callers-on "$node" "$@"
done
EOF
