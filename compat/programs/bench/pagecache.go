package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/log/vfs"
)

// pageCache is the state of the machine's page cache, in bytes.
type pageCache struct {
	dirty          int64
	writebackLimit int64 // above it, the kernel starts writeback
	dirtyLimit     int64 // above it, writers wait
}

func readPageCache() (c pageCache, err error) {
	text, err := os.ReadFile("/proc/vmstat")
	if err != nil {
		return c, err
	}
	wanted := map[string]*int64{"nr_dirty": &c.dirty, "nr_dirty_background_threshold": &c.writebackLimit, "nr_dirty_threshold": &c.dirtyLimit}
	for row := range strings.Lines(string(text)) {
		if name, value, _ := strings.Cut(strings.TrimSpace(row), " "); wanted[name] != nil {
			pages, err := strconv.ParseInt(value, 10, 64)
			if err != nil {
				return c, fmt.Errorf("/proc/vmstat: %w", err)
			}
			*wanted[name] = pages * int64(os.Getpagesize())
		}
	}
	return c, nil
}

// evict drops the clean pages of a topic's segments from the page cache.
func (s *system) evict(topic string) error {
	dirs, err := s.partitionDirs(topic)
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if filepath.Ext(e.Name()) != ".log" {
				continue
			}
			f, err := vfs.Open(vfs.OS(), filepath.Join(dir, e.Name()))
			if err != nil {
				return err
			}
			if err := errors.Join(f.DropCache(0, 0), f.Close()); err != nil {
				return err
			}
		}
	}
	return nil
}
