import MartletCausality
import MartletEssentials
import Testing

@testable import MartletObjects

@Suite struct VersionsTests {
    private static func version(_ scope: UInt8, _ counter: UInt64) -> Versions.Version {
        .init(
            scope: scope, ballot: Ballot(counter: counter, node: NodeNumber(rawValue: 1)),
            receipts: counter % 2 == 0 ? [] : [UInt8(counter)])
    }

    /// Every choice of no version, a low one with receipts or a high one without, in three scopes.
    private let objects: [Object] = (0..<27).map { choice in
        var object = Object()
        for (scope, place) in [1, 3, 9].enumerated() where choice / place % 3 > 0 {
            object.versions.raise(to: version(UInt8(scope), UInt64(choice / place % 3)))
        }
        return object
    }

    private func merged(_ left: Object, _ right: Object) -> Object {
        var result = left
        #expect(result.merge(right) == (result != left))
        return result
    }

    @Test func `a merge keeps the higher version of each scope, in any order`() {
        for left in objects {
            for right in objects {
                let both = merged(left, right)
                #expect(both == merged(right, left) && objects.contains(both))
                #expect(
                    (0..<3).allSatisfy {
                        both.versions[$0] == max(left.versions[$0], right.versions[$0])
                    })
            }
        }
    }

    @Test func `versions are encoded, and change the digest but not the value's`() throws {
        #expect(try objects.map { try Object(decoding: $0.encoded()) } == objects)
        #expect(Set(objects.map(\.fingerprint)).count == objects.count)
        #expect(Set(objects.map(\.lastingFingerprint)).count == 1)
    }

    @Test func `a record is restamped as if it were encoded again`() throws {
        for var object in objects {
            let record = try Object.restamp(object.encoded()) { $0.raise(to: Self.version(1, 5)) }
            object.versions.raise(to: Self.version(1, 5))
            #expect(record == object.encoded())
        }
    }

    @Test func `an export has no versions`() {
        #expect(objects.allSatisfy { $0.inLevel4Form.encoded() == Object().encoded() })
    }
}
