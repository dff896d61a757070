internal import MartletObjects
internal import MartletRESP

extension GeoPoint {
    /// Parses a longitude and a latitude.
    init(_ arguments: ArgumentList, at index: Int) throws(CommandFailure) {
        let longitude = try arguments.requiredDouble(index)
        let latitude = try arguments.requiredDouble(index + 1)
        guard let point = GeoPoint(longitude: longitude, latitude: latitude) else {
            let pair = [longitude, latitude].map { $0.fixedText(places: 6, placesMin: 6) }
            throw CommandFailure("ERR invalid longitude,latitude pair \(pair[0]),\(pair[1])")
        }
        self = point
    }

    var reply: Reply {
        .array([longitude, latitude].map { .decimal($0.fixedText(places: 17, placesMin: 0)) })
    }
}

extension GeoUnit {
    init(_ name: [UInt8]) throws(CommandFailure) {
        guard
            let unit = GeoUnit(
                rawValue: String(decoding: name.prefix(3), as: UTF8.self).lowercased())
        else { throw CommandFailure("ERR unsupported unit provided. please use M, KM, FT, MI") }
        self = unit
    }

    /// A distance on the Earth in this unit, with four decimal places.
    func reply(meters distance: Double) -> Reply {
        let rounded = (distance / meters * 10_000).rounded(.toNearestOrEven) / 10_000
        return .bulk(rounded.fixedText(places: 4, placesMin: 4))
    }
}
