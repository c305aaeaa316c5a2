package redrive

import (
	"bytes"
	"cmp"
	"compress/flate"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"
	"strings"
)

// Range is the offsets from From up to, but not including, To.
type Range struct{ From, To int64 }

// Ranges is a set of offsets. Its ranges are ascending, not empty and not adjacent.
type Ranges []Range

// RangesOf returns the union of ranges in any order.
func RangesOf(all ...Range) (union Ranges) {
	for _, r := range slices.SortedFunc(slices.Values(all), func(a, b Range) int { return cmp.Compare(a.From, b.From) }) {
		if n := len(union); n > 0 && r.From <= union[n-1].To {
			union[n-1].To = max(union[n-1].To, r.To)
		} else if r.From < r.To {
			union = append(union, r)
		}
	}
	return union
}

// Has reports whether the set contains an offset.
func (rs Ranges) Has(offset int64) bool {
	i, found := slices.BinarySearchFunc(rs, offset, func(r Range, offset int64) int { return cmp.Compare(r.From, offset) })
	return found || i > 0 && offset < rs[i-1].To
}

// Count returns the number of offsets.
func (rs Ranges) Count() (n int64) {
	for _, r := range rs {
		n += r.To - r.From
	}
	return n
}

func (rs Ranges) without(other Ranges) (rest Ranges) {
	for _, r := range rs {
		for len(other) > 0 && other[0].To <= r.From {
			other = other[1:]
		}
		for _, cut := range other {
			if cut.From >= r.To {
				break
			}
			if r.From < cut.From {
				rest = append(rest, Range{r.From, cut.From})
			}
			r.From = cut.To
		}
		if r.From < r.To {
			rest = append(rest, r)
		}
	}
	return rest
}

func (rs Ranges) within(other Ranges) Ranges { return rs.without(rs.without(other)) }

func below(offset int64) Ranges { return RangesOf(Range{0, offset}) }

const (
	// rangesPrefix tells encoded ranges from the metadata that other clients commit.
	rangesPrefix = "sluice-finished-1:"
	// maxDecodedRanges is above what the longest metadata, 32,767 bytes, needs for any likely set.
	maxDecodedRanges = 16 << 20
)

var errMalformedRanges = errors.New("the list of finished dead letters in the offset's metadata is malformed")

// encode returns the prefix and the base64 of a DEFLATE stream. The stream has two uvarints for each range: its distance
// from the end of the previous range, or from 0, and its length.
func (rs Ranges) encode() string {
	if len(rs) == 0 {
		return ""
	}
	var plain []byte
	var at int64
	for _, r := range rs {
		plain = binary.AppendUvarint(binary.AppendUvarint(plain, uint64(r.From-at)), uint64(r.To-r.From))
		at = r.To
	}
	var shortest []byte
	for _, level := range []int{flate.HuffmanOnly, flate.DefaultCompression} { // for irregular and for periodic sets
		var packed bytes.Buffer
		w, _ := flate.NewWriter(&packed, level) // The level is valid, and a buffer accepts every write.
		_, _ = w.Write(plain)
		_ = w.Close()
		if shortest == nil || packed.Len() < len(shortest) {
			shortest = packed.Bytes()
		}
	}
	return rangesPrefix + base64.RawStdEncoding.EncodeToString(shortest)
}

func decodeRanges(metadata string) (rs Ranges, err error) {
	text, ours := strings.CutPrefix(metadata, rangesPrefix)
	if !ours {
		return nil, nil
	}
	packed := base64.NewDecoder(base64.RawStdEncoding, strings.NewReader(text))
	plain, err := io.ReadAll(io.LimitReader(flate.NewReader(packed), maxDecodedRanges+1))
	if err != nil || len(plain) > maxDecodedRanges {
		return nil, errMalformedRanges
	}
	var at int64
	for len(plain) > 0 {
		var bounds [2]int64
		for i := range bounds {
			step, n := binary.Uvarint(plain)
			if n <= 0 || step > uint64(math.MaxInt64-at) || step == 0 && (i > 0 || len(rs) > 0) {
				return nil, errMalformedRanges
			}
			at, plain = at+int64(step), plain[n:]
			bounds[i] = at
		}
		rs = append(rs, Range{bounds[0], bounds[1]})
	}
	return rs, nil
}
