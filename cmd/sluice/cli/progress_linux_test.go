package cli

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestProgressOnTerminal(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.ok("a\nb\n", "produce", "orders")
	master, terminal := f.newTerminal()
	output, err := os.Create(filepath.Join(f.dir, "records"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithTimeout(t.Context(), time.Minute)
	defer interrupt()
	closed := make(chan error)
	go func() {
		f.start(ctx, nil, output, terminal, "consume", "orders", "-n", "3")
		closed <- errors.Join(output.Close(), terminal.Close())
	}()
	const want = "\rconsuming: 2 of 3 records"
	var shown bytes.Buffer
	for err == nil {
		if _, err = io.CopyN(&shown, master, 1); strings.Contains(shown.String(), want) {
			interrupt()
		}
	}
	if err := <-closed; err != nil || !strings.Contains(shown.String(), want) || !strings.HasSuffix(shown.String(), "\r\x1b[K") {
		t.Errorf("the terminal shows %q; error %v", shown.String(), err)
	}
	if got, err := os.ReadFile(output.Name()); string(got) != "a\nb\n" {
		t.Errorf("the file holds %q; error %v", got, err)
	}
}
