internal import MartletEssentials

/// What `martletctl keys` prints.
enum KeysText {
    static func count(_ result: JSON) -> String {
        guard let measured = result["measured"]?.integer, measured > 0 else {
            return total(result) + "\n"
        }
        let numbers = ["sum", "min", "max"].map { "\($0) \(number(result[$0]))" }
        return total(result) + "\n\(measured) measured: " + numbers.joined(separator: ", ") + "\n"
    }

    static func usage(_ result: JSON, prefixesMax: Int) -> String {
        let groups = result["groups"]?.elements ?? []
        guard !groups.isEmpty else { return total(result) + "\n" }
        var out = total(result) + "\n\n" + table(groups.prefix(prefixesMax), by: "prefix", result)
        if groups.count > prefixesMax {
            out += "… and \(groups.count - prefixesMax) more: use --top\n"
        }
        if let size = result["prefix_bytes_max"]?.integer, size < 128 {
            out +=
                "Too many prefixes: they were truncated to \(Figures.plural(size, "byte")).\n"
        }
        return out + "\n" + table(result["types"]?.elements[...] ?? [], by: "type", result)
    }

    private static func table(_ groups: ArraySlice<JSON>, by name: String, _ result: JSON) -> String
    {
        var table = Table([(name, .left), ("keys", .right), ("size", .right), ("share", .right)])
        for group in groups {
            let (text, bytes) = (group[name]?.string ?? "", group["bytes"]?.number ?? 0)
            table.append([
                text.isEmpty ? "(none)" : text, number(group["keys"]), Figures.bytes(bytes),
                Figures.percent(bytes / max(1, result["bytes"]?.number ?? 0)),
            ])
        }
        return table.text
    }

    static func biggest(_ result: JSON) -> String { total(result) + "\n" + top(result) }

    static func changed(_ result: JSON, _ verb: String, isDryRun: Bool) -> String {
        guard isDryRun else { return "\(total(result)): \(verb)\n" }
        return "\(total(result)): would be \(verb). Nothing was changed.\n" + top(result)
    }

    private static func top(_ result: JSON) -> String {
        let entries = result["top"]?.elements ?? []
        var table = Table([("value", .right), ("db", .right), ("type", .left), ("key", .left)])
        for entry in entries {
            table.append([
                number(entry["value"]), number(entry["db"]), entry["type"]?.string ?? "",
                entry["key"]?.string ?? "",
            ])
        }
        return entries.isEmpty ? "" : "\n" + table.text
    }

    static func hot(_ report: JSON) -> String {
        let lists = ["reads", "writes"].map { kind in
            var table = Table([("\(kind)/s", .right), ("db", .right), ("key", .left)])
            for entry in report[kind]?.elements ?? [] {
                table.append([
                    number(entry["per_second"]), number(entry["db"]), entry["key"]?.string ?? "",
                ])
            }
            return table.text
        }
        return "Estimates for about the last 20 s, from \(number(report["answered"])) of "
            + "\(number(report["members"])) members\n\n" + lists.joined(separator: "\n")
    }

    static func jobs(_ jobs: [JSON]) -> String {
        var table = Table([
            ("id", .left), ("kind", .left), ("user", .left), ("state", .left), ("progress", .right),
            ("keys", .right), ("time", .right), ("retries", .right), ("error", .left),
        ])
        for job in jobs {
            table.append(
                ["id", "kind", "user", "state"].map { job[$0]?.string ?? "" } + [
                    progress(job), number(job["keys"]),
                    Figures.span(seconds: (job["elapsed_ms"]?.integer ?? 0) / 1000),
                    number(job["retries"]), job["error"]?.string ?? "",
                ])
        }
        return jobs.isEmpty ? "No jobs.\n" : table.text
    }

    static func progress(_ job: JSON) -> String {
        Figures.percent((job["ranges_done"]?.number ?? 0) / max(1, job["ranges"]?.number ?? 0))
    }

    private static func total(_ result: JSON) -> String {
        Figures.plural(result["keys"]?.integer ?? 0, "key") + ", "
            + Figures.bytes(result["bytes"]?.number ?? 0)
    }

    private static func number(_ value: JSON?) -> String {
        guard case .number(let fraction) = value else { return value?.text ?? "" }
        // Hides the rounding errors of sums.
        return JSON.number(
            abs(fraction) < 1 || abs(fraction) > 1e12
                ? fraction : (fraction * 1000).rounded() / 1000
        ).text
    }
}
