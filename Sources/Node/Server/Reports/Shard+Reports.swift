internal import MartletEngine
internal import MartletEssentials
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions

/// What clients ask about the whole node: all loops tell what they have counted.
extension Shard {
    func report(_ wanted: NodeReport, done: @escaping (Reply) -> Void) {
        switch wanted {
        case .info(let arguments):
            let sections = InfoReport.Section.wanted(arguments.dropFirst())
            guard sections.contains(.keyspace) else { return report(sections, KeyCount.none, done) }
            clients.keyReader.count { [weak self] in self?.report(sections, $0, done) }
        case .sentinelInfo(let arguments):
            gatherFigures { shard, parts in
                let text = InfoReport(shard, parts, .none).sentinelText(arguments.dropFirst())
                done(.verbatim(Array(text.utf8)))
            }
        case .latencies(let arguments):
            gatherFigures { shard, parts in done(shard.latencyReport(parts, of: arguments)) }
        case .memory: gatherFigures { shard, parts in done(shard.memoryReport(parts)) }
        case .reset:
            gatherFigures { shard, parts in
                let clients = shard.services.clients
                shard.services.statisticsBase.current = StatisticsBase.Base(
                    figures: .sum(parts), connections: clients.receivedCount,
                    rejections: clients.rejectedCount)
                done(.ok)
            }
        }
    }

    private func gatherFigures(_ done: @escaping (Shard, [ShardFigures]) -> Void) {
        let done = Confined(done, to: loop)
        services.gather(origin: index, ShardFigures.init) { host, parts in
            if let shard = host.shard { done.value(shard, parts) }
        }
    }

    private func report(
        _ sections: [InfoReport.Section], _ keys: KeyCount, _ done: @escaping (Reply) -> Void
    ) {
        gatherFigures { shard, parts in
            done(.verbatim(Array(InfoReport(shard, parts, keys).text(sections).utf8)))
        }
    }

    private func latencyReport(_ parts: [ShardFigures], of arguments: [[UInt8]]) -> Reply {
        let names = arguments.dropFirst(2).map { String(decoding: $0, as: UTF8.self).lowercased() }
        let before = services.statisticsBase.current.figures
        let recent = ShardFigures.sum(parts).since(before)
        let wanted = recent.latencies.all.filter { name, figures in
            let isNamed = names.contains { name == $0 || name.hasPrefix($0 + "|") }
            return figures.histogram.count > 0 && (names.isEmpty || isNamed)
        }
        return .map(
            wanted.flatMap { name, figures -> [Reply] in
                let bounds = figures.histogram.cumulative.flatMap {
                    [Reply.integer(Int64($0.us)), .integer(Int64($0.count))]
                }
                return [
                    .bulk(name),
                    .map([
                        .bulk("calls"), .integer(Int64(figures.histogram.count)),
                        .bulk("histogram_usec"), .map(bounds),
                    ]),
                ]
            })
    }

    private func memoryReport(_ parts: [ShardFigures]) -> Reply {
        let total = ShardFigures.sum(parts)
        let used = ProcessFacts.residentBytes
        let figures: [(String, Int)] = [
            ("peak.allocated", max(used, ProcessFacts.residentBytesPeak)),
            ("total.allocated", used),
            ("clients.normal", services.clients.bufferedBytes),
            ("keys.count", max(0, total.keys.total.counted + total.keys.total.change)),
            ("dataset.bytes", total.cacheBytes),
        ]
        return .map(figures.flatMap { [.bulk($0.0), .integer(Int64($0.1))] })
    }
}
