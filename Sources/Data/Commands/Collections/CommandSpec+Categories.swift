extension CommandSpec {
    /// A command of a data type, whose ACL categories follow from its type and its flags.
    @inline(never)
    init(
        _ name: String, arity: Int, type: (group: CommandGroup, category: CommandCategories),
        since: String, flags: CommandFlags, keys: [KeySpec], tips: [String] = [],
        complexity: String = "", summary: String, deprecation: Deprecation? = nil,
        isInternal: Bool = false, run implementation: CommandImplementation
    ) {
        let categories: CommandCategories = [
            type.category, flags.contains(.write) ? .write : .read,
            flags.contains(.fast) ? .fast : .slow, flags.contains(.blocking) ? .blocking : [],
        ]
        self.init(
            name, arity: arity, group: type.group, since: since, flags: flags,
            categories: categories, keys: keys, tips: tips, complexity: complexity,
            summary: summary, deprecation: deprecation, isInternal: isInternal, run: implementation)
    }
}

extension KeySpec {
    /// One key.
    init(at index: Int, _ access: KeyAccess) { self.init(from: index, last: 0, step: 1, access) }
}
