package cli

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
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

func TestImportProgressOnTerminal(t *testing.T) {
	t.Parallel()
	f, data := kafkaDirectory(t)
	slow := filepath.Join(data, "log-start-offset-checkpoint") // Opening a FIFO blocks the verification.
	if err := errors.Join(os.RemoveAll(slow), syscall.Mkfifo(slow, 0o600)); err != nil {
		t.Fatal(err)
	}
	ctx, unblock := context.WithTimeout(t.Context(), time.Minute)
	defer unblock()
	errs := make(chan error, 2)
	context.AfterFunc(ctx, func() {
		writer, err := os.OpenFile(slow, os.O_RDWR, 0)
		errs <- errors.Join(err, os.Remove(slow), writer.Close())
	})
	master, terminal := f.newTerminal()
	go func() {
		f.start(t.Context(), nil, io.Discard, terminal, "log", "import", data, "--dry-run")
		errs <- terminal.Close()
	}()
	const want = "\rverifying: 0 of 1 partition"
	var shown bytes.Buffer
	for err := error(nil); err == nil; {
		if _, err = io.CopyN(&shown, master, 1); strings.Contains(shown.String(), want) {
			unblock()
		}
	}
	unblock()
	_, after, _ := strings.Cut(shown.String(), want)
	if err := errors.Join(<-errs, <-errs); err != nil || !strings.Contains(after, "\r\x1b[K") {
		t.Errorf("the terminal shows %q; error %v", shown.String(), err)
	}
}
