// SwiftPM looks for XCTMain.swift in the folders above each test target. This empty target leads
// it there in `tools/test --target`, while other builds keep the generated entry point.
