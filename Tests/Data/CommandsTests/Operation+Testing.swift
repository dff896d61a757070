import MartletCommands
import MartletObjects

extension Operation {
    func evaluate(
        current: StringView?, nowMs: UInt64, valueSizeMax: Int = EvaluationInput.valueSizeMaxOfRedis
    ) -> Outcome {
        evaluate(EvaluationInput(string: current, nowMs: nowMs, valueSizeMax: valueSizeMax))
    }
}
