package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// newTerminal returns both ends of a pseudo-terminal. The caller closes the second.
func (f *fixture) newTerminal() (*os.File, *os.File) {
	f.t.Helper()
	check := func(err error) {
		f.t.Helper()
		if err != nil {
			f.t.Fatal(err)
		}
	}
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	f.t.Cleanup(func() { check(master.Close()) })
	check(unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(int(master.Fd()), unix.TIOCGPTN)
	check(err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	return master, terminal
}

// onTerminal runs a command with a new pseudo-terminal as stdout and returns the output, which must be short.
func (f *fixture) onTerminal(args ...string) string {
	f.t.Helper()
	master, terminal := f.newTerminal()
	var stderr buffer
	if code := f.start(f.t.Context(), nil, terminal, &stderr, args...); code != 0 {
		f.t.Errorf("%q: exit %d: %s", args, code, stderr.String())
	}
	if err := terminal.Close(); err != nil {
		f.t.Fatal(err)
	}
	out, _ := io.ReadAll(master) // ends with EIO because the other side is closed
	return strings.ReplaceAll(string(out), "\r\n", "\n")
}

func TestRecordsAreEscapedOnTerminal(t *testing.T) {
	f := start(t)
	f.ok("\x1b\t\xff\u202e", "produce", "orders", "-k", "value")
	f.ok("plain", "produce", "orders", "-k", "header", "-H", "h=\a")
	f.ok("größe", "produce", "orders", "-k", "clean")
	const escaped = `\x1b` + "\t" + `\xff\u202e` + "\n"
	for command, want := range map[string]string{
		`consume orders -n 1`:              escaped,
		`get orders value`:                 escaped,
		`message orders/0@0`:               escaped,
		`view test orders "key = 'value'"`: escaped,
		`get orders value -f '%V %v{hex}'`: "6 1b09ffe280ae",
		`get orders header -f %h`:          `h=\a`,
		`get orders clean -f '\x1b[1m%v'`:  "\x1b[1mgröße",
	} {
		if got := f.onTerminal(words(command)...); got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

func TestBinaryValuesFromHex(t *testing.T) {
	f := start(t)
	const colored, framed = "\x1b[31mred\x1b[2J", "\x00\x00\x00\x00\x09" + `{"region":"eu"}`
	f.ok(fmt.Sprintf("esc %x\nframed %x\n", colored, framed), "produce", "v", "-f", `%k %v{hex}\n`)
	for _, got := range []string{f.ok("", "get", "v", "esc", "-o", "table"), f.onTerminal("get", "v", "esc")} {
		if strings.Contains(got, "\x1b") || !strings.Contains(got, `\x1b[31mred`) {
			t.Errorf("the value is shown as %q", got)
		}
	}
	f.expectExit(0, colored, "", "get v esc")
	f.expectExit(0, "use schema_json()", "", "view test v json('$.region')='eu'")
	f.expectExit(0, framed+"\n1 of 2 records match", "", "view test v schema_json('$.region')='eu'")
}
