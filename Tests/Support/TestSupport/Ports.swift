import Foundation
import Synchronization

/// Ports of the loopback interface that nobody uses, below those that the kernel gives to outgoing
/// connections: a node that comes back must find its own free.
///
/// Tests that run side by side never get the same, also in different processes: a process claims a
/// block of ports by keeping the first one bound. Any thread.
public enum Ports {
    private struct State {
        var last = UInt16.random(in: range)
        var claimed: Set<UInt16> = []
    }

    private static let range: Range<UInt16> = 20_000..<32_000
    private static let blockSize: UInt16 = 100
    private static let state = Mutex(State())

    public static func take(_ count: Int) -> [UInt16] {
        state.withLock { state in
            var ports: [UInt16] = []
            for _ in range where ports.count < count {
                state.last = state.last + 1 < range.upperBound ? state.last + 1 : range.lowerBound
                let block = state.last - state.last % blockSize
                if block == state.last {
                    if bound(block) != nil { state.claimed.insert(block) }
                } else if state.claimed.contains(block), let descriptor = bound(state.last) {
                    close(descriptor)
                    ports.append(state.last)
                }
            }
            precondition(ports.count == count, "no free ports in \(range)")
            return ports
        }
    }

    /// A socket that is bound to `port`; nil if something else listens there, or did lately.
    private static func bound(_ port: UInt16) -> Int32? {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        let status = unsafe withUnsafePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size))
            }
        }
        guard status != 0 else { return descriptor }
        close(descriptor)
        return nil
    }
}
