package batch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Where the framing gives only a loose bound, the first buffer holds guessRatio times the
// compressed size and at least minGuess bytes. Each further attempt is retryFactor times larger.
const (
	guessRatio  = 16
	minGuess    = 3 << 20
	retryFactor = 8
)

// errBufferFull reports that a payload decompresses to more than one attempt allowed.
var errBufferFull = errors.New("decompressed size exceeds the size in the framing")

// expansion is the decompression of one payload.
type expansion struct {
	codec  Codec
	src    []byte
	limit  int  // of the decompressed size
	strict bool // accept only what Kafka's clients can read
	wasted int  // bytes of output allowed to attempts that failed

	request context.Context // if set, bounds the wait for memory
}

// run decompresses the payload into a buffer, which the caller frees. It returns ErrTooLarge past
// the limit, and memory.ErrFull if its request stops waiting. Any other error means that the payload is invalid.
//
// If the buffer is too small, run frees it and starts again with a larger one. Growing it would
// mean waiting for the budget while holding a part of it, which can deadlock.
func (x *expansion) run() (*buffer, error) {
	e, err := x.measure()
	if err != nil {
		return nil, err
	}
	ceiling := min(e.most, int64(x.limit))
	size := e.hint
	if size == 0 {
		size = max(e.least, guessRatio*int64(len(x.src)), minGuess)
	}
	for {
		size = min(size, ceiling)
		out, err := x.attempt(int(size), e)
		if err == nil {
			return out, nil
		}
		x.wasted += int(size)
		if !errors.Is(err, errBufferFull) || size == e.most {
			return nil, err
		}
		if size == ceiling {
			return nil, tooLarge(x.limit)
		}
		size = max(retryFactor*size, minGuess)
	}
}

// measure makes the checks that need no decompression.
func (x *expansion) measure() (extent, error) {
	e, err := x.codec.measure(x.src, x.strict)
	if err == nil && e.least > int64(x.limit) {
		err = tooLarge(x.limit)
	}
	return e, err
}

// attempt decompresses at most size bytes. The decoders run on untrusted input, so a panic in one
// counts as an invalid payload.
func (x *expansion) attempt(size int, e extent) (out *buffer, err error) {
	slack := max(e.block-size, 1) // one byte distinguishes an exact fit from an overflow
	if x.codec == Zstd {
		slack = maxZstdBlock
	}
	if out, err = reserveBuffer(x.request, size+slack, e.state); err != nil {
		return nil, err
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%v decoder: %v", x.codec, r)
		}
		if err != nil {
			out.free()
			out = nil
		}
	}()
	dst, n := out.b[:size+slack:size+slack], 0
	switch x.codec {
	case Gzip:
		n, err = expandGzip(dst, x.src)
	case Snappy:
		n, err = expandSnappy(dst, x.src, x.strict)
	case LZ4:
		n, err = expandLZ4(dst, x.src)
	case Zstd:
		n, err = expandZstd(dst, x.src)
	}
	if n > size {
		return out, errBufferFull
	}
	out.b = out.b[:n]
	return out, err
}

// Decoders are pooled with the reader they read from. One goes back only after a success: after an
// error or a panic its state is not trusted.

type gzipDecoder struct {
	zr  gzip.Reader
	src bytes.Reader
}

type lz4Decoder struct {
	zr  *lz4.Reader
	src bytes.Reader
}

var (
	gzipDecoders = sync.Pool{New: func() any { return new(gzipDecoder) }}
	lz4Decoders  = sync.Pool{New: func() any { return &lz4Decoder{zr: lz4.NewReader(nil)} }}
	zstdDecoders = sync.Pool{New: func() any { return newZstdDecoder() }}
)

func expandGzip(dst, src []byte) (int, error) {
	d := gzipDecoders.Get().(*gzipDecoder)
	d.src.Reset(src)
	if err := d.zr.Reset(&d.src); err != nil {
		return 0, err
	}
	n, err := drain(dst, &d.zr)
	if err != nil {
		return n, err
	}
	d.src.Reset(nil)
	gzipDecoders.Put(d)
	return n, nil
}

func expandLZ4(dst, src []byte) (int, error) {
	d := lz4Decoders.Get().(*lz4Decoder)
	d.src.Reset(src)
	d.zr.Reset(&d.src)
	n, err := drain(dst, d.zr)
	if err != nil {
		return n, err
	}
	if d.src.Len() > 0 {
		return n, fmt.Errorf("%d bytes after the lz4 frame", d.src.Len())
	}
	d.src.Reset(nil)
	lz4Decoders.Put(d)
	return n, nil
}

// maxEmptyReads bounds how often a decoder may give neither a byte nor an error.
const maxEmptyReads = 100

// drain reads r to its end into dst.
func drain(dst []byte, r io.Reader) (int, error) {
	total := 0
	for empty := 0; empty < maxEmptyReads; empty++ {
		n, err := r.Read(dst[total:])
		total += n
		switch {
		case errors.Is(err, io.EOF):
			return total, nil
		case err != nil:
			return total, err
		case total == len(dst):
			return total, errBufferFull
		case n > 0:
			empty = 0
		}
	}
	return total, io.ErrNoProgress
}

// expandSnappy requires dst to hold the measured size. The library's Decode also accepts the S2
// extensions, which Kafka's clients cannot read.
func expandSnappy(dst, src []byte, strict bool) (int, error) {
	decode := snappy.Decode
	if strict {
		decode = snappy.DecodeStrict
	}
	n := 0
	err := snappyBlocks(src, func(block []byte) error {
		out, err := decode(dst[n:], block)
		n += len(out)
		return err
	})
	return n, err
}

func newZstdDecoder() *zstd.Decoder {
	d, err := zstd.NewReader(nil,
		zstd.WithDecoderConcurrency(1),
		zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxWindow(maxZstdWindow),
		zstd.WithDecodeAllCapLimit(true),
	)
	if err != nil {
		panic(fmt.Sprintf("zstd decoder options: %v", err))
	}
	return d
}

// expandZstd decodes whole frames, so it allocates no window, whatever size a frame announces.
//
// The library does not always report whether the input is invalid or dst is too small. The caller
// therefore adds one block of slack: a failure before the output reaches it is the input's fault.
func expandZstd(dst, src []byte) (int, error) {
	d := zstdDecoders.Get().(*zstd.Decoder)
	out, err := d.DecodeAll(src, dst[:0])
	if errors.Is(err, zstd.ErrDecoderSizeExceeded) {
		return 0, errBufferFull
	}
	if err != nil {
		return len(out), err
	}
	zstdDecoders.Put(d)
	return copy(dst, out), nil // moves nothing unless the library reallocated
}
