package textfile

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestRead(t *testing.T) {
	for saved, want := range map[string]string{
		"":                              "",
		"a":                             "a",
		"aé\r\n":                        "aé\r\n",
		"a\xe9":                         "a\xe9",
		"\ufeff":                        "",
		"\ufeffaé":                      "aé",
		"\xff\xfea\x00\xe9\x00":         "aé",
		"\xfe\xff\x00a\xd8\x3d\xde\x00": "a😀",
	} {
		got, err := Read(iotest.OneByteReader(strings.NewReader(saved)), len(want))
		if err != nil || got != want || Decode([]byte(saved)) != want {
			t.Errorf("%q: got %q, %v; want %q", saved, got, err, want)
		}
	}
}

func TestReadRejects(t *testing.T) {
	for _, saved := range []string{"a\x00b\x00", "\x00a\x00b", "a=1\n\xff\xfeb\x00", "\xff\xfe\x00\x00a\x00\x00\x00"} {
		if got, err := Read(strings.NewReader(saved), MaxBytes); !errors.Is(err, ErrBinary) {
			t.Errorf("%q: got %q, %v", saved, got, err)
		}
	}

	if got, err := Read(strings.NewReader("abc"), 2); err == nil {
		t.Errorf("a text beyond the limit gave %q", got)
	}
}

// stalled stands for a terminal at which nobody types.
type stalled struct{ t *testing.T }

func (s stalled) Read([]byte) (int, error) {
	s.t.Error("the reader waits for more input")
	return 0, io.EOF
}

func TestShortFirstLineIsPassedOnAtOnce(t *testing.T) {
	for _, line := range []string{"\n", "a\n"} {
		got := make([]byte, 10)
		n, err := NewReader(io.MultiReader(strings.NewReader(line), stalled{t})).Read(got)
		if err != nil || string(got[:n]) != line {
			t.Errorf("%q: got %q, %v", line, got[:n], err)
		}
	}
}
