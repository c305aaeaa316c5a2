package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/startup"
	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/timerslack"
	"github.com/sluicelog/sluice/cmd/sluice/internal/host"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/node"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// stopBound is how long a clean stop may take.
const stopBound = 30 * time.Second

// broker is what serve and dev run.
type broker struct {
	layers []config.Layer
	dir    string // "": where the configuration says
	log    *slog.Logger
	// ready is called once clients can connect; nil shows serve's first screen.
	ready func(s *screen) error
	// otherPort says how to choose another port, for the error about one in use.
	otherPort string
	// reread may be nil.
	reread func() (*config.Static, string, error)
	// unsynced skips all syncs.
	unsynced bool
}

// wrapFS returns the wrapper of the broker's file system, given that of its surroundings. Both may be nil.
func (b broker) wrapFS(inner func(vfs.FS) vfs.FS) func(vfs.FS) vfs.FS {
	switch {
	case !b.unsynced:
		return inner
	case inner == nil:
		return vfs.Unsynced
	}
	return func(under vfs.FS) vfs.FS { return vfs.Unsynced(inner(under)) }
}

// logger writes text to somebody who looks at it, else JSON. calm leaves out what is not a warning.
func (e *env) logger(calm bool) *slog.Logger {
	o := &slog.HandlerOptions{Level: slog.LevelInfo}
	switch {
	case e.verbose:
		o.Level = slog.LevelDebug
	case e.quiet || calm:
		o.Level = slog.LevelWarn
	}
	if isTerminal(e.stderr) {
		return slog.New(slog.NewTextHandler(e.stderr, o))
	}
	o.ReplaceAttr = withErrAlias
	return slog.New(slog.NewJSONHandler(wording.JSONWriter{W: e.stderr}, o))
}

// serve runs a broker until a signal comes or the data directory fails.
func (e *env) serve(b broker) error {
	loaded, err := e.brokerConfig(b.layers, b.dir)
	for _, w := range loaded.Warnings {
		b.log.Warn(w.Text)
	}
	if err != nil {
		return usagef("invalid configuration: %w", err)
	}
	static := loaded.Static
	if b.dir == "" {
		if b.dir, err = e.dataDir(loaded.Dir); err != nil {
			return err
		}
	}
	if walDir := static.Get("sluice.wal.dir"); walDir != "" { // Mark would write to a data directory that is not mounted.
		if _, err := (&store.Options{Dir: b.dir, WALDir: walDir}).CheckWALDir(); err != nil {
			return b.startError(static, err)
		}
	}
	if err := startup.Mark(b.dir, static.Get("sluice.data.world.readable") == "true"); err != nil {
		return b.startError(static, err)
	}
	reload := e.surroundings.Hangups
	if reload == nil {
		if err := timerslack.Raise(); err != nil {
			b.log.Debug("failed to raise the timer slack; a light load takes more CPU", "error", err)
		}

		// Whoever read our output may leave: that must not stop a broker.
		signal.Ignore(syscall.SIGPIPE)
		defer signal.Reset(syscall.SIGPIPE)
		if static.UsesTLS() && b.ready == nil { // A dev broker stops with its terminal.
			signals := reloadSignals()
			defer signal.Stop(signals)
			reload = signals
		}
	}
	failed := make(chan error, 1)
	started := time.Now()
	n, err := node.Start(e.ctx, node.Options{
		Static: static, Dir: b.dir, Logger: b.log, Version: version(), Machine: e.surroundings.Machine,
		WrapFS: b.wrapFS(e.surroundings.WrapFS), RereadWithDir: b.reread,
		OnFailed: func(err error) {
			select {
			case failed <- err:
			default:
			}
		},
	})
	if err != nil {
		return b.startError(static, err)
	}
	if b.ready == nil {
		b.ready = e.firstScreen
	}
	err = b.ready(newScreen(n, static, b, time.Since(started)))
	if err == nil {
		e.notify("READY=1\nSTATUS=serving")
	}
	for err == nil && e.ctx.Err() == nil {
		select {
		case <-reload:
			n.ReloadTLS()
		case err = <-failed:
			err = fmt.Errorf("stopping after a fatal error (data directory %s): %w", b.dir, err)
		case <-e.ctx.Done():
		}
	}
	e.notify("STOPPING=1")
	return errors.Join(err, b.stop(n))
}

func (b *broker) stop(n *node.Node) error {
	b.log.Info("stopping")
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), stopBound)
	defer cancel()
	err := n.Stop(ctx)
	b.log.Info("stopped", "took_ms", time.Since(began).Milliseconds(), "clean", err == nil)
	return err
}

// startError says in one sentence why a broker did not start, and what to do.
func (b *broker) startError(static *config.Static, err error) error {
	listeners, inWALDir := static.Get("listeners"), strings.Contains(err.Error(), "sluice.wal.dir: ")
	switch {
	case errors.Is(err, host.ErrPortConflict):
		return failf(exitConflict, "%w", err)
	case errors.Is(err, syscall.EADDRINUSE) && strings.Contains(err.Error(), "sluice.http."):
		return failf(exitConflict, "%w", err)
	case errors.Is(err, syscall.EADDRINUSE) && strings.Contains(err.Error(), "listen for other brokers"):
		return failf(exitConflict, "%w; stop the process using it, or set sluice.peer.listener", err)
	case errors.Is(err, syscall.EADDRINUSE):
		other := b.otherPort
		if other == "" {
			other = "--override listeners=PLAINTEXT://:19092"
		}
		return failf(exitConflict, "listener address %s is already in use; "+
			"stop the process using it, or choose another port with %s", listeners, other)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return failf(exitFailed, "cannot bind %s: no local interface has that address; "+
			"set listeners to a local address, and advertised.listeners to the address that clients use", listeners)
	case errors.Is(err, vfs.ErrLocked) && inWALDir:
		return failf(exitConflict, "sluice.wal.dir=%s is in use by another broker; give each broker its own", static.Get("sluice.wal.dir"))
	case errors.Is(err, syscall.EROFS) && inWALDir:
		return failf(exitFailed, "%w; mount it writable, or copy the directory to another volume and set sluice.wal.dir to the copy", err)
	case errors.Is(err, vfs.ErrLocked):
		return failf(exitConflict, "data directory %s is in use by another broker; "+
			"stop that broker, or choose another directory with --data", b.dir)
	case errors.Is(err, os.ErrPermission) && (inWALDir || strings.Contains(err.Error(), "store.location")):
		return failf(exitDenied, "%w; grant this user access", err)
	case errors.Is(err, os.ErrPermission):
		return failf(exitDenied, "%w; grant this user access, or choose another directory with --data", err)
	}
	// The store says itself what it was opening.
	if text, ok := strings.CutPrefix(err.Error(), "open the data directory: "); ok {
		var causes []error
		for line := range strings.SplitSeq(text, "\n") {
			causes = append(causes, errors.New(line))
		}
		return &exitError{exitFailed, errors.Join(causes...)}
	}
	return err
}
