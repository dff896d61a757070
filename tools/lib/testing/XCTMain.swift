// The entry point of `tools/test --target`. The one that SwiftPM generates needs the index store.
import Testing

await Testing.__swiftPMEntryPoint() as Never
