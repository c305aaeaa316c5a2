package view

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/sluicelog/sluice/kafkaproto"
)

// state is what is kept of a partition between runs. log/FORMAT.md draws its bytes.
type state struct {
	start, source kafkaproto.Offset
	ends          [2]end // currentRules, or zeros if the memo follows the comparisons of release 0.3
	// exact is false in files of the first release. Their start can be too high, and their memo lists undecodable
	// batches as having no match.
	exact bool
	// epoch is that of the last record that was looked at: a log that has lost it ends elsewhere in that epoch.
	epoch kafkaproto.LeaderEpoch
	memo  memo
}

// end is a cached end of the view, mark, for a source that ended at seen.
type end struct{ mark, seen kafkaproto.Offset }

// currentRules marks a memo that follows today's comparisons, in bytes that releases 0.2 and 0.3 write as zeros and do
// not read. The first release never saves an end above its source's.
var currentRules = [2]end{{mark: 1}}

const (
	// exactTag fills two bytes that the first release writes as zero and does not read. The checksum does not
	// cover them, so the tag has more than one bit.
	exactTag     = 0x4558
	stateVersion = 1
	stateHeader  = 2 + 2 + 4
	stateFixed   = stateHeader + 6*8 + 4
	maxState     = 4 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errNewer = errors.New("written by a newer release")

func (s *state) append(b []byte) []byte {
	be := binary.BigEndian
	start := len(b)
	b = be.AppendUint16(b, stateVersion)
	b = append(b, 0, 0, 0, 0, 0, 0)
	if s.exact {
		be.PutUint16(b[start+2:], exactTag)
	}
	for _, o := range [...]kafkaproto.Offset{s.start, s.source, s.ends[0].mark, s.ends[0].seen, s.ends[1].mark, s.ends[1].seen} {
		b = be.AppendUint64(b, uint64(o))
	}
	b = be.AppendUint32(b, uint32(s.epoch))
	at := kafkaproto.Offset(0)
	next := func(o kafkaproto.Offset) {
		b = binary.AppendUvarint(b, uint64(o-at))
		at = o
	}
	for _, x := range s.memo.spans {
		next(x.from)
		b = binary.AppendUvarint(b, uint64(len(x.runs)))
		for _, r := range x.runs {
			next(r.first)
			next(r.last)
		}
		next(x.to)
	}
	be.PutUint32(b[start+4:], crc32.Checksum(b[start+stateHeader:], castagnoli))
	return b
}

// parseState reads any bytes. The error is marked corrupt, or is errNewer.
func parseState(b []byte) (*state, error) {
	be := binary.BigEndian
	if len(b) >= 2 && be.Uint16(b) > stateVersion {
		return nil, fmt.Errorf("state of a view in format version %d, this release reads up to %d: %w", be.Uint16(b), stateVersion, errNewer)
	}
	if len(b) < stateFixed || be.Uint16(b) != stateVersion || be.Uint32(b[4:]) != crc32.Checksum(b[stateHeader:], castagnoli) {
		return nil, kafkaproto.Corruptf("state of a view: %d bytes with a wrong version or checksum", len(b))
	}
	s := &state{epoch: kafkaproto.LeaderEpoch(be.Uint32(b[stateFixed-4:])), exact: be.Uint16(b[2:]) == exactTag}
	for i, o := range [...]*kafkaproto.Offset{&s.start, &s.source, &s.ends[0].mark, &s.ends[0].seen, &s.ends[1].mark, &s.ends[1].seen} {
		if *o = kafkaproto.Offset(be.Uint64(b[stateHeader+8*i:])); *o < 0 {
			return nil, kafkaproto.Corruptf("state of a view: offset %d", *o)
		}
	}
	r := reader{b: b[stateFixed:]}
	for len(r.b) > 0 && !r.bad {
		x := span{from: r.offset(min(1, len(s.memo.spans)))} // something unknown lies between two spans
		for n := r.uvarint(); n > 0 && !r.bad; n-- {
			x.runs = append(x.runs, run{r.offset(min(1, len(x.runs))), r.offset(0)})
		}
		x.to = r.offset(1)
		s.memo.spans = append(s.memo.spans, x)
		s.memo.runs += len(x.runs)
	}
	if r.bad || s.memo.runs > maxRuns {
		return nil, kafkaproto.Corruptf("state of a view: its spans are out of order, truncated, or too many")
	}
	return s, nil
}

// reader reads offsets that only rise.
type reader struct {
	b   []byte
	at  kafkaproto.Offset
	bad bool
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.bad = true
		return 0
	}
	r.b = r.b[n:]
	return v
}

// offset reads the next one, which is at least so much above the one before.
func (r *reader) offset(least int) kafkaproto.Offset {
	d := r.uvarint()
	if d > uint64(maxOffset-r.at) || d < uint64(least) {
		r.bad = true
		return r.at
	}
	r.at += kafkaproto.Offset(d)
	return r.at
}
