package format

import (
	"regexp/syntax"
	"unicode/utf8"
)

// positionSet has one bit for each byte offset of a text, and one for its end.
type positionSet []byte

func (s positionSet) add(at int) { s[at/8] |= 1 << (at % 8) }

func (s positionSet) has(at int) bool { return s[at/8]&(1<<(at%8)) != 0 }

// noRune is package syntax's value for the rune before or after a text.
const noRune = -1

// lookaroundPass runs one part of a pattern over a text. It starts a thread at every position, and advances all threads
// together, so it visits an instruction at most once per position.
type lookaroundPass struct {
	part  lookaroundPart
	holds []positionSet // of the earlier parts
	text  string
	// visited has, for each instruction, one more than the position of its last visit.
	visited []int
	pending []uint32 // the instructions to visit at the current position
	next    []uint32 // and at the following one
}

// run returns the positions at which the part holds: where a match ends, or for a lookahead where one starts.
func (p *lookaroundPass) run() positionSet {
	result := make(positionSet, len(p.text)/8+1)
	at := 0
	if p.part.ahead {
		at = len(p.text)
	}

	for {
		before, beforeBytes := utf8.DecodeLastRuneInString(p.text[:at])
		if beforeBytes == 0 {
			before = noRune
		}
		after, afterBytes := utf8.DecodeRuneInString(p.text[at:])
		if afterBytes == 0 {
			after = noRune
		}

		r, advance := after, afterBytes
		if p.part.ahead {
			r, advance = before, -beforeBytes
		}
		if p.step(at, syntax.EmptyOpContext(before, after), r) != p.part.negated {
			result.add(at)
		}

		if advance == 0 {
			return result
		}
		at += advance
	}
}

// step advances the threads at a position over the rune r, and reports whether one matched before that rune.
func (p *lookaroundPass) step(at int, anchors syntax.EmptyOp, r rune) (matched bool) {
	p.pending, p.next = p.next, p.pending
	p.pending = append(p.pending, uint32(p.part.program.Start))

	for len(p.pending) > 0 {
		last := len(p.pending) - 1
		pc := p.pending[last]
		p.pending = p.pending[:last]
		if p.visited[pc] == at+1 {
			continue
		}
		p.visited[pc] = at + 1

		inst := &p.part.program.Inst[pc]
		switch inst.Op {
		case syntax.InstMatch:
			matched = true
		case syntax.InstAlt, syntax.InstAltMatch:
			p.pending = append(p.pending, inst.Out, inst.Arg)
		case syntax.InstNop:
			p.pending = append(p.pending, inst.Out)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(inst.Arg)&^anchors == 0 {
				p.pending = append(p.pending, inst.Out)
			}
		case syntax.InstCapture: // Capture n has the slots 2n and 2n+1.
			if p.holds[inst.Arg/2].has(at) {
				p.pending = append(p.pending, inst.Out)
			}
		case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
			if inst.MatchRune(r) {
				p.next = append(p.next, inst.Out)
			}
		}
	}
	return matched
}
