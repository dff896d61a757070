internal import MartletEssentials
internal import MartletObjects
public import MartletRESP

/// A step of a `MultiKeyPlan` that processes so many elements that a worker should take it.
///
/// It has the only copy of the plan meanwhile, so no buffer is copied. The loop creates it, a
/// worker calls `run`, and the loop then takes the `result`. Dropping it has no effect on any key.
public final class PlanWork: Sendable {
    /// A step on so many short elements takes a few milliseconds.
    static let loopElementsMax = 4096

    private enum State: Sendable {
        case waiting(MultiKeyPlan, replies: [Reply])
        case done(MultiKeyPlan, MultiKeyPlan.Step)
        /// The loop has the plan. The step is kept so that the loop is not its last holder.
        case taken(MultiKeyPlan.Step)
        case released
    }

    private let state: Locked<State>

    /// - Parameter replies: to the plan's previous step.
    public init(_ plan: consuming MultiKeyPlan, replies: [Reply]) {
        state = Locked(.waiting(plan, replies: replies))
    }

    /// Advances the plan until it has requests or a reply.
    public func run() {
        state.update { state in
            guard case .waiting(var plan, let replies) = exchange(&state, with: .released) else {
                fatalError("a plan's step has run twice")
            }
            var step = plan.advance(replies: replies)
            while case .later = step { step = plan.advance(replies: []) }
            // Frees the intermediate results on this thread.
            if case .finished = step { plan = MultiKeyPlan(replying: .null) }
            state = .done(plan, step)
        }
    }

    /// The plan and its next step. Call it once, after `run`.
    public func result() -> (plan: MultiKeyPlan, step: MultiKeyPlan.Step) {
        state.update { state in
            guard case .done(let plan, let step) = state else {
                fatalError("a plan's step has no result")
            }
            state = .taken(step)
            return (plan, step)
        }
    }

    /// Frees the step that the loop has taken, which has an allocation for each element.
    public func releaseStep() { state.update { if case .taken = $0 { $0 = .released } } }

    /// Frees everything, if the command was abandoned.
    public func discard() { state.update { $0 = .released } }
}
