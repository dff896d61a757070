/// The work that paths may do on one document, counted in bytes read.
struct PathBudget {
    let limit: Int
    private(set) var spent = 0

    init(limit: Int) { self.limit = limit }

    mutating func spend(_ work: Int) throws(JSONPath.Failure) {
        spent += work
        if spent > limit { throw .tooExpensive }
    }
}
