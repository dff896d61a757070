/// The tokens and rules of a query, for their precedence.
///
/// An operator's operand goes on for as long as the next token binds more tightly than the operator
/// does. The two orders are those of RediSearch's grammars, so `-a b` negates both words in dialect
/// 1, and only the first in later ones.
enum Binding {
    case alternative, negation, option, group, quote, field, word, stopWord, number, pattern
    case attributes
    /// The rules for a field's text, and for two clauses side by side.
    case scope, conjunction

    /// From the weakest up.
    private static let firstOrder: [[Binding]] = [
        [.option], [.quote], [.negation], [.number], [.stopWord], [.word], [.pattern], [.group],
        [.field, .scope], [.conjunction], [.alternative], [.attributes],
    ]
    private static let laterOrder: [[Binding]] = [
        [.alternative], [.field], [.quote, .word, .stopWord, .group], [.option, .negation],
        [.conjunction], [.attributes], [.scope], [.number, .pattern],
    ]

    func strength(inDialect dialect: Int) -> Int {
        1 + (dialect == 1 ? Self.firstOrder : Self.laterOrder).prefix { !$0.contains(self) }.count
    }
}
