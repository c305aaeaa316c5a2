package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/sluicelog/sluice/cmd/sluice/internal/access/authn"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// Check returns what Start would reject or warn of in the settings and in the files that they name. It opens no socket and
// writes no file. An empty dir is not checked.
func Check(static *config.Static, dir string) ([]config.Warning, error) {
	logged := &warningCollector{}
	n := &Node{o: Options{Static: static, Logger: slog.New(logged)}, config: config.NewResolver(static)}
	n.keys = newKeyring(n.config, n.o.Logger)
	defer n.keys.close()
	warnings, authnErr := authn.Check(static)
	_, httpErr := n.httpAccess(static.HTTP())
	errs := []error{authnErr, httpErr, n.openBucket()}
	cfg := n.config.Broker()
	for _, l := range slices.DeleteFunc(slices.Clone(cfg.Listeners), func(l config.Listener) bool { return !l.UsesTLS() }) {
		if _, err := n.keys.openClient(l.Name); err != nil {
			errs = append(errs, fmt.Errorf("listener %s: %w", l.Name, err))
		}
	}
	if seeds := seedsOf(static, cfg); len(seeds) > 0 {
		errs = append(errs, n.checkPeerListener(cfg.Peer, seeds))
	}
	if file := static.Authorization().AuditFile; file != "" && unix.Access(file, unix.W_OK) != nil {
		if err := unix.Access(filepath.Dir(file), unix.W_OK); err != nil {
			errs = append(errs, fmt.Errorf("sluice.audit.log.file: cannot create %s: %w", file, err))
		}
	}
	if dir != "" {
		errs = append(errs, checkDataDir(static, dir))
	}
	return append(warnings, logged.warnings...), errors.Join(append(errs, logged.errs...)...)
}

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
		c.errs = append(c.errs, errors.New(text))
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

func checkDataDir(static *config.Static, dir string) error {
	existing := dir
	for errors.Is(unix.Access(existing, unix.F_OK), fs.ErrNotExist) && existing != filepath.Dir(existing) {
		existing = filepath.Dir(existing)
	}
	if err := unix.Access(existing, unix.W_OK); err != nil {
		return fmt.Errorf("data directory %s: this user cannot write to %s: %w", dir, existing, err)
	}
	if err := (&store.Options{Dir: dir}).CheckDir(); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	return quorum.Check(vfs.OS(), dir, static)
}
