/// Commands on geospatial indexes.
enum GeoCommands {
    static let all: [CommandSpec] = []
}
