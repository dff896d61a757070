// The entry point of all tests. The one that SwiftPM generates needs the index store.
import Testing

await Testing.__swiftPMEntryPoint() as Never
