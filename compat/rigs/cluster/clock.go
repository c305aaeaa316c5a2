package cluster

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// Clock is the wall clock of the brokers that run its Binary. Set moves it, and never the machine's clock.
//
// The binary is a copy in memory of the one under test, in which the runtime's time.now adds an offset to the seconds that the
// vDSO returns. The offset is a word of that copy, so running brokers see a change at once, and later ones start with it.
// The monotonic clock and the times that the kernel gives to files do not move. It needs Linux on amd64.
type Clock struct {
	// Binary is the value for Options.Binary.
	Binary string

	image *os.File
}

// The linker leaves zeros between the section headers and the notes, in the first page of the executable segment.
const (
	offsetAt = 0xc00
	shimAt   = offsetAt + 8
)

// NewClock returns a clock that agrees with the machine's. The error is for a platform that cannot have one.
func NewClock(t testing.TB) (*Clock, error) {
	t.Helper()
	image, err := executableMemory()
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { _ = image.Close() }) // Nothing is stored.

	program, err := os.ReadFile(Binary(t))
	if err == nil {
		err = addClockOffset(program)
	}
	if err == nil {
		_, err = image.Write(program)
	}
	c := &Clock{Binary: filepath.Join(t.TempDir(), "sluice"), image: image}
	if err == nil {
		err = os.Symlink(fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), image.Fd()), c.Binary)
	}
	if err != nil {
		t.Fatalf("give the binary a clock of its own: %v", err)
	}
	return c, nil
}

// Set puts the clock ahead of the machine's by whole seconds, or behind it if ahead is negative.
func (c *Clock) Set(ahead time.Duration) error {
	_, err := c.image.WriteAt(binary.LittleEndian.AppendUint64(nil, uint64(ahead/time.Second)), offsetAt)
	return err
}

// addClockOffset makes time.now read CLOCK_REALTIME through a shim. Positions in the file stand for addresses, because all
// references are relative and the executable segment begins at position 0.
func addClockOffset(program []byte) error {
	begin, end, err := findFunction(program, "time.now")
	if err != nil {
		return err
	}

	// The first `mov rax, [rip+n]` loads the address of the vDSO's clock_gettime for CLOCK_REALTIME.
	const loadBytes = 7
	found := bytes.Index(program[begin:end], []byte{0x48, 0x8b, 0x05})
	if found < 0 {
		return errors.New("time.now does not load the address of clock_gettime")
	}
	load := begin + found
	pointer := load + loadBytes + int(int32(binary.LittleEndian.Uint32(program[load+3:])))

	shim := code{at: shimAt}
	shim.add(0x56)                               // push rsi, the timespec
	shim.addRelative(pointer, 0xff, 0x15)        // call [pointer]
	shim.add(0x5e)                               // pop rsi
	shim.addRelative(offsetAt, 0x48, 0x8b, 0x0d) // mov rcx, [offset]
	shim.add(0x48, 0x01, 0x0e)                   // add [rsi], rcx
	shim.add(0xc3)                               // ret
	if slices.Max(program[offsetAt:shimAt+len(shim.bytes)]) != 0 {
		return errors.New("the first page has no space for the shim")
	}
	copy(program[shim.at:], shim.bytes)

	redirect := code{at: load}
	redirect.addRelative(shimAt, 0x48, 0x8d, 0x05) // lea rax, [shim]
	copy(program[redirect.at:], redirect.bytes)
	return nil
}

// findFunction returns the positions of a function's code in a Go program, which may be stripped.
func findFunction(program []byte, name string) (begin, end int, err error) {
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return 0, 0, err
	}
	text, lines := file.Section(".text"), file.Section(".gopclntab")
	if text == nil || lines == nil {
		return 0, 0, errors.New("the binary is no Go program")
	}

	table, err := gosym.NewTable(nil, gosym.NewLineTable(program[lines.Offset:][:lines.Size], text.Offset))
	if err != nil {
		return 0, 0, err
	}
	function := table.LookupFunc(name)
	if function == nil {
		return 0, 0, fmt.Errorf("the binary has no function %s", name)
	}
	return int(function.Entry), int(function.End), nil
}

// code is machine code for a position.
type code struct {
	at    int
	bytes []byte
}

func (c *code) add(instruction ...byte) { c.bytes = append(c.bytes, instruction...) }

// addRelative adds an instruction that ends with the distance to a target.
func (c *code) addRelative(target int, opcode ...byte) {
	c.add(opcode...)
	next := c.at + len(c.bytes) + 4
	c.bytes = binary.LittleEndian.AppendUint32(c.bytes, uint32(target-next))
}
