internal import MartletCCompression
internal import MartletEssentials
internal import MartletPeerProtocol

/// Compresses and decompresses frames, each by itself, so that a connection keeps no state.
///
/// Confined to its loop.
@safe
final class FrameCompressor {
    /// A smaller frame has little more than its header and one key.
    private static let payloadSizeMin = 256
    /// The fastest regular level: this runs on a shard's loop.
    private static let zstdLevel: Int32 = 1

    /// Created at their first use.
    private var compressing: OpaquePointer?
    private var decompressing: OpaquePointer?

    deinit {
        unsafe ZSTD_freeCCtx(compressing)
        unsafe ZSTD_freeDCtx(decompressing)
    }

    /// Returns `frame` itself if compression would not make it smaller.
    func compress(_ frame: [UInt8], with codec: CompressedFrame.Codec) -> [UInt8] {
        let payload = frame[CompressedFrame.prefixSize...]
        guard (Self.payloadSizeMin...CompressedFrame.originalSizeMax).contains(payload.count) else {
            return frame
        }
        var bytes = [UInt8](repeating: 0, count: payload.count - CompressedFrame.headerSize - 1)
        let size = unsafe bytes.withUnsafeMutableBytes { target in
            unsafe payload.withUnsafeBytes { unsafe compress($0, into: target, with: codec) }
        }
        guard let size else { return frame }
        bytes.removeLast(bytes.count - size)
        return CompressedFrame(codec, originalSize: payload.count, bytes: bytes).frame
    }

    /// Returns the original payload. It allocates no more than `CompressedFrame.originalSizeMax`.
    func decompress(_ payload: [UInt8]) throws(DecodingError) -> [UInt8] {
        let frame = try CompressedFrame(payload: payload)
        var original = [UInt8](repeating: 0, count: frame.originalSize)
        let size = unsafe original.withUnsafeMutableBytes { target in
            unsafe frame.bytes.withUnsafeBytes {
                unsafe decompress($0, into: target, with: frame.codec)
            }
        }
        guard size == frame.originalSize else { throw .invalid("compressed frame") }
        return original
    }

    /// Returns the size of the result; nil if it does not fit.
    private func compress(
        _ source: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer,
        with codec: CompressedFrame.Codec
    ) -> Int? {
        switch codec {
        case .lz4:
            let size = unsafe LZ4_compress_default(
                source.assumingMemoryBound(to: CChar.self).baseAddress,
                target.assumingMemoryBound(to: CChar.self).baseAddress, Int32(source.count),
                Int32(target.count))
            return size > 0 ? Int(size) : nil
        case .zstd:
            guard let context = unsafe compressing ?? ZSTD_createCCtx() else { return nil }
            unsafe compressing = context
            let size = unsafe ZSTD_compressCCtx(
                context, target.baseAddress, target.count, source.baseAddress, source.count,
                Self.zstdLevel)
            return ZSTD_isError(size) == 0 ? size : nil
        }
    }

    /// Returns the size of the result; nil if the source is corrupt, or the result does not fit.
    private func decompress(
        _ source: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer,
        with codec: CompressedFrame.Codec
    ) -> Int? {
        switch codec {
        case .lz4:
            let size = unsafe LZ4_decompress_safe(
                source.assumingMemoryBound(to: CChar.self).baseAddress,
                target.assumingMemoryBound(to: CChar.self).baseAddress, Int32(source.count),
                Int32(target.count))
            return size >= 0 ? Int(size) : nil
        case .zstd:
            guard let context = unsafe decompressing ?? ZSTD_createDCtx() else { return nil }
            unsafe decompressing = context
            let size = unsafe ZSTD_decompressDCtx(
                context, target.baseAddress, target.count, source.baseAddress, source.count)
            return ZSTD_isError(size) == 0 ? size : nil
        }
    }
}
