package finished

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

// End returns the offset after the highest one, or 0 for the empty set.
func (rs Ranges) End() int64 {
	if len(rs) == 0 {
		return 0
	}
	return rs[len(rs)-1].To
}

// Without returns the offsets that are not in other.
func (rs Ranges) Without(other Ranges) (rest Ranges) {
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

// Within returns the offsets that are also in other.
func (rs Ranges) Within(other Ranges) Ranges { return rs.Without(rs.Without(other)) }

// Below returns all offsets below one.
func Below(offset int64) Ranges { return RangesOf(Range{0, offset}) }

const (
	// rangesPrefix tells encoded ranges from the metadata that other clients commit.
	rangesPrefix = "sluice-finished-1:"
	// maxDecodedRanges is above what the longest metadata, 32,767 bytes, needs for any likely set.
	maxDecodedRanges = 16 << 20
	// periodicLevel is flate's lowest level with a full search for matches. The default one doubles the size of a regular set.
	periodicLevel = 7
)

var errMalformedRanges = errors.New("the list of finished dead letters in the offset's metadata is malformed")

// Encode returns the prefix and the base64 of a DEFLATE stream. The stream has two uvarints for each range: its distance
// from the end of the previous range, or from 0, and its length.
func (rs Ranges) Encode() string {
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
	for _, level := range []int{flate.HuffmanOnly, periodicLevel} { // for irregular and for periodic sets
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

// Decode returns the set in an offset's metadata, which is empty if another client wrote the metadata.
func Decode(metadata string) (rs Ranges, err error) {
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

// Cut returns a committed offset and its metadata without what they say of the offsets from end on. The metadata of
// other clients is unchanged. A malformed set proves nothing, and is dropped.
func Cut(offset int64, metadata string, end int64) (int64, string) {
	if rs, err := Decode(metadata); err != nil || rs.End() > end {
		metadata = rs.Within(Below(end)).Encode()
	}
	return min(offset, end), metadata
}

// GroupPrefix and the name of a dead-letter topic form the default group for its progress.
const GroupPrefix = "sluice-redrive-"

// Remedy says how a group that blocks the acked retention of a topic gets a valid position without skipping a record.
func Remedy(group, topic string) string {
	if group == GroupPrefix+topic {
		return "run sluice group seek " + group + " --to start --topic " + topic + ", which leaves every kept dead letter pending for a redrive"
	}
	return "start the group's own consumers or workers; if its position is invalid, run sluice group seek GROUP --to start --topic " + topic +
		"; removing it from retention.acked.groups gives up its unfinished records"
}

// IsProgress reports whether a committed offset is recognizable as the progress of redrive.
func IsProgress(group, metadata string) bool {
	return strings.HasPrefix(group, GroupPrefix) || strings.HasPrefix(metadata, rangesPrefix)
}

// End returns the offset after the highest one that a committed offset and its metadata describe.
func End(offset int64, metadata string) int64 {
	rs, _ := Decode(metadata) // a malformed set describes none
	return max(offset, rs.End())
}

// Common returns the part of some metadata that an earlier committed offset and its metadata also describe as finished.
func Common(metadata string, earlierOffset int64, earlierMetadata string) string {
	if !strings.HasPrefix(metadata, rangesPrefix) {
		return metadata
	}
	now, _ := Decode(metadata) // a malformed set describes no offset
	before, _ := Decode(earlierMetadata)
	return now.Within(RangesOf(append(before, Range{0, earlierOffset})...)).Encode()
}
