package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// Check returns what Start would reject or warn of in the settings and in the files that they name. It looks up names, but
// binds no address and writes no file. An empty dir is not checked.
func Check(static *config.Static, dir string) ([]config.Warning, error) {
	settings := config.NewResolver(static)
	warnings, err := check(settings, dir)
	err = errors.Join(err, checkStoredACLs(vfs.OS(), dir, static))
	return append(warnings, loopbackNames(context.Background(), net.DefaultResolver, static, settings.Broker())...), err
}

// check is Check for a node with dynamic settings. A start opens the HTTP and peer listeners before it has read them, and
// the client listeners afterwards.
func check(settings *config.Resolver, dir string) ([]config.Warning, error) {
	logged, static := &warningCollector{}, settings.Static()
	o := Options{Static: static, Logger: slog.New(logged)}
	n, later := &Node{o: o, config: config.NewResolver(static)}, &Node{o: o, config: settings, keys: newKeyring(settings, o.Logger)}
	n.keys = later.keys.unlisted(n.config, o.Logger)
	defer n.keys.close()
	warnings, authnErr := authn.Check(static)
	if dir == "" || unix.Access(filepath.Join(dir, "meta.properties"), unix.F_OK) != nil { // A used directory may have users.
		warnings = append(warnings, authn.CheckFirstStart(static)...)
	}
	_, httpErr := n.httpAccess(static.HTTP())
	_, consoleErr := consoleOptions(static, nil)
	errs := []error{authnErr, httpErr, consoleErr, n.openBucket()}
	cfg, dynamic := n.config.Broker(), settings.Layers().BrokerOverrides()
	seeds := seedsOf(static, cfg)
	wanted, _, err := static.ListenersWith(dynamic, len(seeds) > 0)
	if err != nil || len(dynamic) == 0 {
		wanted = cfg.Listeners
	}
	for _, l := range wanted {
		if !l.UsesTLS() {
			continue
		}
		if _, err := later.keys.openClient(l.Name); err != nil && slices.Contains(cfg.Listeners, l) {
			errs = append(errs, fmt.Errorf("listener %s: %w", l.Name, err))
		} else if err != nil {
			errs = append(errs, fmt.Errorf("dynamic listener %s would stay closed: %w", l.Name, err))
		}
	}
	errs = append(errs, checkPorts(boundAddresses(static, cfg, wanted, seeds)))
	if len(seeds) > 0 {
		errs = append(errs, later.checkPeerListener(cfg.Peer, seeds))
		if len(dynamic) > 0 {
			_, _, err = n.peerOptions(new(cfg.Peer), &cluster{seeds: seeds})
			errs = append(errs, err)
		}
	}
	if file := static.Authorization().AuditFile; file != "" && unix.Access(file, unix.W_OK) != nil {
		if err := unix.Access(filepath.Dir(file), unix.W_OK); err != nil {
			errs = append(errs, fmt.Errorf("sluice.audit.log.file: cannot create %s: %w", file, err))
		}
	}
	if dir != "" {
		errs = append(errs, cmp.Or(checkDataDir(static, dir), checkWALDir(dir, cfg.WALDir, o.Logger)))
	}
	return append(warnings, logged.warnings...), errors.Join(append(errs, logged.errs...)...)
}

// loggedError is an error that Start logs before it continues.
type loggedError string

func (e loggedError) Error() string { return string(e) }

// StartContinues marks the error for callers of Check.
func (loggedError) StartContinues() {}

// warningCollector is a slog.Handler that keeps the warnings and errors that Start would log. It is not safe for concurrent use.
type warningCollector struct {
	warnings []config.Warning
	errs     []error
}

func (*warningCollector) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}
func (c *warningCollector) WithAttrs([]slog.Attr) slog.Handler { return c }
func (c *warningCollector) WithGroup(string) slog.Handler      { return c }

func (c *warningCollector) Handle(_ context.Context, r slog.Record) error {
	text := r.Message
	r.Attrs(func(a slog.Attr) bool {
		text += fmt.Sprintf(" (%s: %v)", a.Key, a.Value)
		return true
	})
	if r.Level >= slog.LevelError {
		c.errs = append(c.errs, loggedError(text))
	} else {
		c.warnings = append(c.warnings, config.Warning{Text: text})
	}
	return nil
}

func (n *Node) checkPeerListener(p config.Peer, seeds []string) error {
	o, l, err := n.peerOptions(&p, &cluster{seeds: seeds})
	if err != nil {
		return err
	}
	if len(o.Secret) == 0 && o.TLS == nil && isFar(l.Addr()) {
		return unguardedListener(p, l)
	}
	addr := configuredAddress(p, n.o.Static)
	if addr == "" && slices.Contains(seeds, l.Addr()) {
		addr = l.Addr()
	}
	n.checkPeerFiles(o, p, l, addr)
	return nil
}

// checkWritable fails unless this user can write to dir, or create it.
func checkWritable(dir string) error {
	existing := dir
	for errors.Is(unix.Access(existing, unix.F_OK), fs.ErrNotExist) && existing != filepath.Dir(existing) {
		existing = filepath.Dir(existing)
	}
	if err := unix.Access(existing, unix.W_OK); err != nil {
		return fmt.Errorf("this user cannot write to %s: %w", existing, err)
	}
	return nil
}

func checkDataDir(static *config.Static, dir string) error {
	if err := checkWritable(dir); err != nil {
		return fmt.Errorf("data directory %s: %w", dir, err)
	}
	if err := (&store.Options{Dir: dir}).CheckDir(); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	return quorum.Check(vfs.OS(), dir, static)
}
