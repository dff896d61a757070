public import MartletPlatform
public import MartletSessions

extension EventLoop: SessionLoop {
    public func readMonotonicNs() -> UInt64 { SystemClock.monotonicNs() }

    public func readWallUs() -> UInt64 { SystemClock.wallUs() }

    public func schedule(afterMs: UInt64, _ work: @escaping () -> Void) -> () -> Void {
        let timer = Timer(loop: self, fired: work)
        timer.set(afterMs: afterMs)
        return timer.close
    }

    public func confine<Value>(_ value: Value) -> @Sendable () -> Value {
        let confined = Confined(value, to: self)
        return { confined.value }
    }
}
