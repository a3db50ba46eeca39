/// Blocks the current thread until a future of a [`Node`](crate::Node) is ready, for callers without an async
/// runtime. It also works inside tokio, but blocks that thread's other tasks: use `.await` there.
pub fn block_on<F: Future>(future: F) -> F::Output {
    // Inside a tokio task, channels stay pending once the task's budget is spent, until the task yields.
    pollster::block_on(tokio::task::coop::unconstrained(future))
}
