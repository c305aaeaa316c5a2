package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
)

// extent is what a codec's framing reveals about a payload without decompression, in bytes.
type extent struct {
	least, most int64 // bounds of the decompressed size
	hint        int64 // the probable decompressed size; 0 if unknown
	state       int   // memory that the decoder needs in addition to the output
	block       int   // the output space from which the decoder writes in place instead of copying
}

// measure checks the framing of src and returns its extent. It reads only frame and block headers.
// If strict, it accepts only the forms that Kafka's clients can read.
func (c Codec) measure(src []byte, strict bool) (extent, error) {
	switch c {
	case Gzip:
		return measureGzip(src)
	case Snappy:
		return measureSnappy(src)
	case LZ4:
		e, err := measureLZ4(src)
		if err != nil && !strict { // the library also reads linked blocks and legacy frames
			return extent{most: maxLZ4Ratio * int64(len(src)), state: 2 * lz4LegacyBlock}, nil
		}
		return e, err
	case Zstd:
		return measureZstd(src)
	}
	return extent{}, fmt.Errorf("unknown codec %d", int(c))
}

// measureGzip follows RFC 1952. The trailer holds the size of the last member only, so it is a hint.
func measureGzip(src []byte) (extent, error) {
	const headerAndTrailer, maxRatio, state = 18, 1032, 128 << 10
	if len(src) < headerAndTrailer || !bytes.HasPrefix(src, []byte("\x1f\x8b\x08")) {
		return extent{}, errors.New("missing gzip header or trailer")
	}
	hint := int64(binary.LittleEndian.Uint32(src[len(src)-4:]))
	return extent{most: maxRatio * int64(len(src)), hint: hint, state: state}, nil
}

// xerial is the magic of snappy-java's framing, which Kafka's own clients write. Two int32 versions
// follow it, then raw snappy blocks with an int32 length each. Other clients send one raw block.
const (
	xerial       = "\x82SNAPPY\x00"
	xerialHeader = len(xerial) + 8
)

// snappyBlocks calls fn for each raw block of src.
func snappyBlocks(src []byte, fn func(block []byte) error) error {
	if !bytes.HasPrefix(src, []byte(xerial)) {
		return fn(src)
	}
	for len(src) > 0 {
		if len(src) >= xerialHeader && bytes.HasPrefix(src, []byte(xerial)) { // streams may be concatenated
			src = src[xerialHeader:]
			continue
		}
		if len(src) < 4 || int64(binary.BigEndian.Uint32(src)) > int64(len(src)-4) {
			return errSnappy
		}
		end := 4 + int(binary.BigEndian.Uint32(src))
		if err := fn(src[4:end]); err != nil {
			return err
		}
		src = src[end:]
	}
	return nil
}

func measureSnappy(src []byte) (extent, error) {
	const maxRatio = 22 // 3 bytes encode a copy of at most 64
	var size int64
	err := snappyBlocks(src, func(block []byte) error {
		n, err := snappy.DecodedLen(block)
		if err == nil && n/maxRatio > len(block) {
			err = fmt.Errorf("snappy block of %d bytes announces %d", len(block), n)
		}
		size += int64(n)
		return err
	})
	return extent{least: size, most: size}, err
}

// Constants of the LZ4 frame format.
const (
	lz4Magic       = "\x04\x22\x4d\x18"
	lz4MinHeader   = 7
	lz4LegacyBlock = 8 << 20
	maxLZ4Ratio    = 255

	lz4Version1        = 0x40
	lz4Independent     = 0x20
	lz4BlockChecksum   = 0x10
	lz4ContentSize     = 0x08
	lz4ContentChecksum = 0x04
	lz4Options         = lz4BlockChecksum | lz4ContentSize | lz4ContentChecksum
	lz4Uncompressed    = 1 << 31
)

// measureLZ4 accepts exactly one frame of independent blocks without a dictionary.
func measureLZ4(src []byte) (extent, error) {
	if len(src) < lz4MinHeader || !bytes.HasPrefix(src, []byte(lz4Magic)) {
		return extent{}, errors.New("missing lz4 frame header (legacy frames are not supported)")
	}
	flags, sizes := src[4], src[5]
	if flags&lz4Independent == 0 {
		return extent{}, errors.New("linked lz4 blocks are not supported; use independent blocks")
	}
	if flags&^lz4Options != lz4Version1|lz4Independent || sizes&^0x30 != 0x40 {
		return extent{}, fmt.Errorf("unsupported lz4 frame descriptor %#x", src[4:6])
	}
	optional := func(flag byte, size int64) int64 {
		if flags&flag == 0 {
			return 0
		}
		return size
	}
	maxBlock := 1 << (8 + 2*(sizes>>4))
	e := extent{state: 2 * maxBlock, block: maxBlock}
	for at := lz4MinHeader + optional(lz4ContentSize, 8); at+4 <= int64(len(src)); {
		size := int64(binary.LittleEndian.Uint32(src[at:]) &^ lz4Uncompressed)
		if size == 0 {
			if end := at + 4 + optional(lz4ContentChecksum, 4); end != int64(len(src)) {
				return extent{}, fmt.Errorf("lz4 frame ends at byte %d of %d", end, len(src))
			}
			return e, nil
		}
		e.hint = min(e.most, guessRatio*at) + minGuess // a last block of 4 MiB is rarely full
		e.most += min(maxLZ4Ratio*size, int64(maxBlock))
		at += 4 + size + optional(lz4BlockChecksum, 4)
	}
	return extent{}, io.ErrUnexpectedEOF
}

const (
	maxZstdBlock  = 128 << 10
	maxZstdWindow = 128 << 20 // the largest that Kafka's clients accept
	zstdState     = 512 << 10 // tables and literals; the output serves as the window
)

// measureZstd follows RFC 8878. It accepts a content size only if the frame's blocks can hold it.
func measureZstd(src []byte) (extent, error) {
	e := extent{state: zstdState}
	for len(src) > 0 {
		var h zstd.Header
		rest, err := h.DecodeAndStrip(src)
		if err != nil {
			return extent{}, err
		}
		frame, length := extent{}, int64(h.SkippableSize)
		if !h.Skippable {
			frame, length = measureZstdBlocks(rest)
		}
		if h.HasCheckSum {
			length += 4
		}
		if length > int64(len(rest)) {
			return extent{}, io.ErrUnexpectedEOF
		}
		if h.HasFCS {
			size := int64(h.FrameContentSize)
			if size < frame.least || size > frame.most {
				return extent{}, zstd.ErrFrameSizeMismatch
			}
			frame.least, frame.most = size, size
		}
		e.least += frame.least
		e.most += frame.most
		src = rest[length:]
	}
	return e, nil
}

// measureZstdBlocks measures the blocks of one frame. If p is truncated, length exceeds len(p).
func measureZstdBlocks(p []byte) (e extent, length int64) {
	const headerSize, runLength, compressed = 3, 1, 2
	for length+headerSize <= int64(len(p)) {
		h := int64(p[length]) | int64(p[length+1])<<8 | int64(p[length+2])<<16
		last, kind, size := h&1 != 0, h>>1&3, h>>3
		if kind == compressed {
			e.most += maxZstdBlock
		} else {
			e.least += size
			e.most += size
		}
		if kind == runLength {
			size = 1
		}
		if length += headerSize + size; last {
			return e, length
		}
	}
	return e, length + headerSize
}
