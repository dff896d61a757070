public import MartletPlatform

extension EventLoop {
    /// Runs `work` on the loop after a while, if it still runs then.
    public func after(ms: UInt64, _ work: @escaping () -> Void) {
        let once = OneShot(work)
        let timer = Timer(loop: self) { once.fire() }
        once.timer = timer
        timer.set(afterMs: ms)
    }
}

/// A timer that closes itself after its work.
private final class OneShot {
    var timer: Timer?
    private let work: () -> Void

    init(_ work: @escaping () -> Void) { self.work = work }

    func fire() {
        timer?.close()
        timer = nil
        work()
    }
}
