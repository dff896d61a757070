#if MARTLET_INJECTED_BUGS
    internal import Synchronization

    private let current = TaskLocal<InjectedBug?>(wrappedValue: nil)
    /// Spares runs without a bug the cost of reading the task-local value.
    private let wasEverInjected = Atomic<Bool>(false)

    /// Whether this build can inject bugs.
    public let canInjectBugs = true

    /// Whether the caller runs inside `injecting(bug)`.
    ///
    /// Write `if injected(.name) { … }` above the correct rule, so that the rule reads as if the
    /// hook were not there.
    public func injected(_ bug: InjectedBug) -> Bool {
        wasEverInjected.load(ordering: .relaxed) && current.get() == bug
    }

    /// Runs `body` with the bug, or with none for nil. Other threads and tasks are not affected.
    public func injecting<Result>(
        _ bug: InjectedBug?, _ body: () throws -> Result
    ) rethrows -> Result {
        if bug != nil { wasEverInjected.store(true, ordering: .relaxed) }
        return try current.withValue(bug, operation: body)
    }
#else
    /// Whether this build can inject bugs.
    public let canInjectBugs = false

    /// Always false in this build, so the optimiser removes every hook.
    @inlinable @inline(__always)
    public func injected(_ bug: InjectedBug) -> Bool { false }

    /// Runs `body`. Callers check `canInjectBugs` before they pass a bug.
    public func injecting<Result>(
        _ bug: InjectedBug?, _ body: () throws -> Result
    ) rethrows -> Result {
        if bug != nil { fatalError("this build has no injected bugs") }
        return try body()
    }
#endif
