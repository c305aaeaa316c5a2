package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/volumes"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/kube"
	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/startup"
	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/timerslack"
	"github.com/sluicelog/sluice/cmd/sluice/internal/loggers"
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
	// files are the paths of the configuration files.
	files []string
	// warnings are those of the configuration.
	warnings []config.Warning
	// defaultDir is true if neither a flag nor a setting names the data directory.
	defaultDir bool
	// ready is called once clients can connect; nil shows serve's first screen.
	ready func(s *screen) error
	// otherPort says how to choose another port, for the error about one in use.
	otherPort string
	// reread may be nil.
	reread func() (*config.Static, string, error)
	// unsynced skips all syncs.
	unsynced bool
	// temporary is true for dev, which deletes its data and stops with its terminal.
	temporary bool
	// allInterfaces is true if dev's listeners bind all interfaces unless a setting names their host.
	allInterfaces bool
	// errAlone is node.Options.ErrAlone.
	errAlone error
	// underSystemd selects the advice and the exit statuses that suit a unit.
	underSystemd bool
	// inImage is true in Sluice's container images.
	inImage bool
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
	asJSON := func(w io.Writer) slog.Handler { return slog.NewJSONHandler(wording.JSONWriter{W: w}, o) }
	if e.logsToJournal() {
		return slog.New(loggers.ForJournal(e.stderr, asJSON))
	}
	return slog.New(asJSON(e.stderr))
}

// serve runs a broker until a signal comes or the data directory fails.
func (e *env) serve(b broker) error {
	reload := e.hangups(b)
	defer reload.close()

	b.inImage = startup.InImage()
	static, err := e.settings(&b)
	if err != nil {
		return err
	}
	risks, err := b.prepare(static)
	if err != nil {
		return err
	}

	if e.surroundings.Hangups == nil {
		if err := timerslack.Raise(); err != nil {
			b.log.Debug("failed to raise the timer slack; a light load takes more CPU", "error", err)
		}

		// Whoever read our output may leave: that must not stop a broker.
		signal.Ignore(syscall.SIGPIPE)
		defer signal.Reset(syscall.SIGPIPE)
		if static.UsesTLS() && !b.temporary {
			reload.subscribe()
		}
	}

	wrapFS := e.surroundings.WrapFS
	if wrapFS == nil && startup.InDevelopmentImage() {
		wrapFS = syncEachFile
	}

	failed := make(chan error, 1)
	started := time.Now()
	log, endStatus := e.startStatus(b)
	n, err := node.Start(e.ctx, node.Options{
		Static: static, Warnings: b.warnings, Dir: b.dir, Logger: log, Version: version(), Machine: e.surroundings.Machine,
		WrapFS: b.wrapFS(wrapFS), Reread: b.reread, JoinOnly: kube.JoinOnly(e.getenv), ErrAlone: b.errAlone,
		OnFailed: func(err error) {
			select {
			case failed <- err:
			default:
			}
		},
	})
	endStatus()
	if errors.Is(err, context.Canceled) && e.ctx.Err() != nil {
		return b.stoppedEarly(err)
	}
	if err != nil {
		return b.startError(static, err)
	}

	host.Find[*volumes.Monitor](n.Broker().Features).Report(risks)
	for _, r := range risks {
		b.log.Warn(r.String())
	}
	if b.ready == nil {
		b.ready = e.firstScreen
	}
	err = b.ready(newScreen(n, static, b, time.Since(started)))
	if err == nil {
		e.notify("READY=1\nSTATUS=serving")
		b.announceInImage(n.Broker().NodeID)
	}
	for err == nil && e.ctx.Err() == nil {
		select {
		case <-reload.requests:
			b.log.Info("received SIGHUP; reloading any certificates; other changes of the configuration need a restart")
			n.ReloadTLS()
		case err = <-failed:
			err = fatalError(b.dir, err)
		case <-e.ctx.Done():
		}
	}
	e.notify("STOPPING=1")
	return errors.Join(err, b.stop(n))
}

// fatalError gives a replaced process the status after which systemd does not restart it. It could otherwise take its id
// back while the successor restarts.
func fatalError(dir string, cause error) error {
	err := fmt.Errorf("stopping after a fatal error (data directory %s): %w", dir, cause)
	if errors.Is(cause, node.ErrReplaced) {
		return &exitError{exitUsage, err}
	}
	return err
}

// settings reads the configuration, and sets the data directory if it is open.
func (e *env) settings(b *broker) (*config.Static, error) {
	loaded, err := e.loadConfig(startup.Input{
		Layers: b.layers, Dir: b.dir, Starts: true, Development: b.temporary, AllInterfaces: b.allInterfaces,
	})
	for _, w := range loaded.Warnings {
		b.log.Warn(w.Text)
	}
	if err != nil {
		return nil, b.configurationError(usagef("invalid configuration: %w", err), loaded.Dir)
	}

	b.warnings = loaded.Warnings
	if loaded.ErrAlone != nil {
		b.errAlone = usagef("invalid configuration: %w", loaded.ErrAlone)
	}
	if loaded.KafkaFile != "" {
		b.log.Info("read the configuration file of a Kafka image", "file", loaded.KafkaFile)
		b.files = append(slices.Clip(b.files), loaded.KafkaFile)
	}
	if b.dir == "" {
		usual, _ := e.dataDir("") // The next call reports the error.
		b.defaultDir = loaded.Static.Get("log.dirs") == "" && loaded.Dir == usual
		b.dir, err = e.dataDir(loaded.Dir)
	}
	return loaded.Static, err
}

// prepare checks the directories before the first write, and returns the warnings about them.
func (b *broker) prepare(static *config.Static) (risks []volumes.Risk, err error) {
	if !b.temporary {
		risks = volumes.Survey(static, b.dir, b.defaultDir, b.files...)
	}
	if i := slices.IndexFunc(risks, volumes.Risk.Fatal); i >= 0 {
		return nil, usagef("%s", risks[i])
	}

	if err := startup.CheckTrial(static, b.dir); err != nil {
		return nil, err
	}
	if walDir := static.Get("sluice.wal.dir"); walDir != "" { // Mark would write to a data directory that is not mounted.
		if _, err := (&store.Options{Dir: b.dir, WALDir: walDir}).CheckWALDir(); err != nil {
			return nil, b.startError(static, err)
		}
	}
	err = startup.Mark(b.dir, static.Get("sluice.data.world.readable") == "true")
	if err == nil && b.inImage {
		err = startup.MarkImage(b.dir)
	}
	if err != nil {
		return nil, b.startError(static, err)
	}
	return risks, nil
}

// stoppedEarly handles the error of a start that a signal has ended. Only a failure to close is an error.
func (b *broker) stoppedEarly(err error) error {
	failures := slices.DeleteFunc(unjoined(err), func(err error) bool { return errors.Is(err, context.Canceled) })
	b.log.Info("stopped before the start was complete", "clean", len(failures) == 0)
	return errors.Join(failures...)
}

func (b *broker) stop(n *node.Node) error {
	b.log.Info("stopping")
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), stopBound)
	defer cancel()
	err := n.Stop(ctx)
	b.log.Info("stopped", "took_ms", time.Since(began).Milliseconds(), "clean", err == nil)
	if err != nil { // A timeout would otherwise get the status for an unreachable broker.
		return &exitError{exitFailed, err}
	}
	return nil
}
