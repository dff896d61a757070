internal import MartletCausality
internal import MartletEssentials

/// The last life of a collection that also has cells of earlier ones.
///
/// Finding it reads every cell, so it is kept until the next write supersedes those. It is derived
/// from the cells, and is neither stored nor compared.
final class LastLife: Sendable {
    struct Cache: Sendable, Equatable {
        var value: LastLife?

        static func == (_: Cache, _: Cache) -> Bool { true }
    }

    /// Of the table that it was made of.
    let hash: UInt64
    let latestContent: Timestamp
    let cut: Timestamp?
    let table: CellTable

    init(hash: UInt64, latestContent: Timestamp, cut: Timestamp?, table: CellTable) {
        (self.hash, self.latestContent, self.cut, self.table) = (hash, latestContent, cut, table)
    }
}

extension Collections {
    typealias LastLifeOutline = (index: Int, latestContent: Timestamp, endMs: UInt64?)

    /// The timestamp of the table's last assignment or increment.
    func latestContent(ofTableAt index: Int) -> Timestamp {
        let table = tables[index]
        if let outline = table.outline { return outline.latestContent ?? table.totals.latestStamp }
        if let known = lastLife, known.hash == table.hash { return known.latestContent }
        return table.survey().latestContent
    }
}

extension Object {
    /// The elements that clients see, or saw until the key's deadline.
    @inline(__always)
    var shownTable: CellTable? {
        guard let index = shownIndex, let table = collections?.tables[index] else { return nil }
        return hasFiniteTTL ? lastLife(of: table) : table
    }

    @inline(never)
    private func lastLife(of table: CellTable) -> CellTable {
        guard table.outline == nil, case let life = life, let cut = life.cut,
            !life.shows(table.totals.earliestStamp)
        else { return table }
        if let known = collections?.lastLife, known.hash == table.hash, known.cut == cut {
            return known.table
        }
        var shown = table
        shown.remove(nil, keepsMarks: false) { $0.stamp <= cut }
        return shown
    }

    /// Whether the bounds of the shown table's timestamps lie in different lives.
    var mayHideCells: Bool {
        guard hasFiniteTTL, let index = shownIndex, let totals = collections?.tables[index].totals
        else { return false }
        return !life(containing: totals.latestStamp).shows(totals.earliestStamp)
    }

    /// What an outline says of the shown table, if that may have cells of several lives.
    var lastLifeOutline: Collections.LastLifeOutline? {
        guard mayHideCells, let index = shownIndex, let collections else { return nil }
        return (index, collections.latestContent(ofTableAt: index), shownTable?.endMs)
    }

    /// Makes reads take constant time again after a merge or a load. It changes no result.
    @inline(__always)
    mutating func cacheLastLife() {
        if mayHideCells {
            findLastLife()
        } else if collections?.lastLife != nil {
            collections?.lastLife = nil
        }
    }

    @inline(never)
    private mutating func findLastLife() {
        guard let index = shownIndex, var table = collections?.tables[index], table.outline == nil
        else { return }
        let known = collections?.lastLife.flatMap { $0.hash == table.hash ? $0 : nil }
        var latestContent = known?.latestContent ?? .zero
        if known == nil {
            let survey = table.survey()
            latestContent = survey.latestContent
            table.setStampBounds(survey.bounds)
            table.setTypeEntries(table.typeEntries)
            collections?.tables[index] = table
            collections?.lastLife = nil
            guard mayHideCells else { return }
        }
        let cut = life(containing: latestContent).cut
        guard known == nil || known?.cut != cut else { return }
        var shown = table
        if let cut { shown.remove(nil, keepsMarks: false) { $0.stamp <= cut } }
        collections?.lastLife = LastLife(
            hash: table.hash, latestContent: latestContent, cut: cut, table: shown)
    }
}

extension CellTable {
    /// Reads every cell, for the exact bounds of their timestamps.
    fileprivate func survey() -> (bounds: CellTotals, latestContent: Timestamp) {
        var (bounds, latest) = (CellTotals(), Timestamp.zero)
        cells.forEach(in: cells.indices) { item in
            if let stamp = PlainCell(item, type: type)?.event.stamp {
                bounds.note(stamp)
                return latest = max(latest, stamp)
            }
            for entry in Cell(item, type: type).entries {
                bounds.note(entry.stamp)
                if entry.isContent { latest = max(latest, entry.stamp) }
            }
        }
        return (bounds, latest)
    }
}
