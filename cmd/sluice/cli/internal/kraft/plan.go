package kraft

import (
	"errors"
	"fmt"
	"log/slog"
	"path"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/startup"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/convert"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

const useMirror = "copy the running cluster with `sluice mirror create` instead"

// ErrConflict marks a directory whose current use prevents the import.
var ErrConflict = errors.New("conflict")

// Report describes what an import does.
type Report struct {
	Identity quorum.Identity
	// Repair reports that an earlier release converted the logs without registering the topics.
	Repair bool
	Logs   []store.Imported
	// Topics, ACLs, Credentials and Quotas count what is imported. Topics omits internal topics, as "topic list" does.
	Topics, ACLs, Credentials, Quotas int
	// Warnings name what is not imported, and what the operator must do.
	Warnings []string
}

func (r *Report) warnf(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// Plan is a verified import that has not changed anything yet.
type Plan struct {
	Report
	fs         vfs.FS
	dir        string
	clock      clock.Clock
	conversion *convert.Conversion
	kafka      *metadata
}

// Prepare verifies that a directory can be imported completely. o needs FS, Dir and Clock. The caller must close the plan.
// Prepare calls progress with the number of partitions that it has verified.
func Prepare(o store.Options, progress func(done, total int)) (*Plan, error) {
	if kafkaIsRunning(o.FS, o.Dir) {
		return nil, fmt.Errorf("%w: Kafka is running on the directory; stop it, or %s", ErrConflict, useMirror)
	}
	o.Logger = slog.New(slog.DiscardHandler) // recovery reports the missing journal as an error
	conversion, err := convert.New(o)
	if err != nil {
		return nil, err
	}
	p := &Plan{Report: Report{Repair: conversion.Repair}, fs: o.FS, dir: o.Dir, clock: o.Clock, conversion: conversion}
	if err := p.prepare(progress); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

func (p *Plan) prepare(progress func(done, total int)) error {
	found, err := p.conversion.Logs()
	if err != nil {
		return err
	}
	if member, err := quorum.Member(p.fs, p.dir); err != nil {
		return err
	} else if member {
		return fmt.Errorf("%w: the broker has joined a cluster; import a new copy of Kafka's directory and mirror it", ErrConflict)
	}
	if p.Identity, err = readIdentity(p.fs, p.dir); err != nil {
		return err
	}
	if p.conversion.Metadata == "" {
		return errors.New("__cluster_metadata-0 is missing: add it from Kafka's metadata.log.dir, or " + useMirror)
	}
	if p.kafka, err = readMetadata(p.fs, p.conversion.Metadata); err != nil {
		return fmt.Errorf("read Kafka's metadata log: %w", err)
	}
	if err := p.matchLogs(found); err != nil {
		return err
	}
	img, err := p.storedImage()
	if err != nil {
		return err
	}
	if _, err := p.translate(img, &p.Report); err != nil {
		return err
	}
	return p.verifyLogs(progress)
}

func (p *Plan) storedImage() (*meta.Image, error) {
	if !p.Repair {
		return meta.Empty(), nil
	}
	return quorum.ReadImage(p.fs, p.dir)
}

// Apply carries out the import. After an error, a new plan completes it.
func (p *Plan) Apply() error {
	return p.conversion.Run(p.Logs, func(s *store.Store) error {
		img, err := p.storedImage() // recovery may have completed the commit of an interrupted repair
		if err != nil {
			return err
		}
		draft, err := p.translate(img, &Report{})
		if err != nil {
			return err
		}
		if img.Version() == 0 { // no earlier release has read a configuration for this directory
			for _, marker := range []string{startup.MarkerFile, startup.ImageMarkerFile} {
				if err := vfs.WriteFileAtomic(p.fs, path.Join(p.dir, marker), nil); err != nil {
					return err
				}
			}
		}
		return draft.Commit(s, p.fs, p.dir)
	})
}

// Close releases the directory.
func (p *Plan) Close() error { return p.conversion.Close() }
