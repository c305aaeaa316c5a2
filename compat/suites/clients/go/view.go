package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"
)

// view reads a topic that shows two of a thousand records of another one, in a group and to its end: there is
// no lag then, and what comes later is read as well.
func (s *scenario) view(ctx context.Context) (err error) {
	source, view := s.topic("viewed"), s.topic("view")
	if err := s.client.CreateTopic(ctx, source, 1); err != nil {
		return err
	}
	for from := 0; from < 1000; from += 100 {
		if err := s.client.Produce(ctx, source, numbered(from, 100), ProduceOptions{Codec: "gzip"}); err != nil {
			return err
		}
	}
	create := []string{"topic", "create", view, "-b", os.Getenv("BROKER"),
		"-c", "view.source=" + source, "-c", "view.filter=value IN ('510', '940', '1005')"}
	if file := os.Getenv("COMMAND_CONFIG"); file != "" {
		create = append(create, "--command-config", file)
	}
	out, err := exec.CommandContext(ctx, os.Getenv("SLUICE_BIN"), create...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("create the view: %w: %s", err, out)
	}
	member, err := s.client.Join(ctx, view, view, false)
	if err != nil {
		return err
	}
	left := false
	defer func() {
		if !left {
			err = errors.Join(err, member.Leave())
		}
	}()
	want := []string{"510", "940"}
	if err := eventually(ctx, 10*time.Second, received(2, member)); err != nil {
		return err
	}
	if end, err := s.client.Offset(ctx, view, 0, -1); err != nil || end != 941 {
		return fmt.Errorf("the end is %d, want 941: %w", end, err)
	}
	if err := s.client.Produce(ctx, source, numbered(1000, 10), ProduceOptions{}); err != nil {
		return err
	}
	want = append(want, "1005")
	if err := eventually(ctx, 10*time.Second, received(3, member)); err != nil {
		return err
	}
	left = true
	if err := member.Leave(); err != nil {
		return err
	}
	if got := member.Received(); !slices.Equal(got, want) {
		return fmt.Errorf("read %v, want %v", got, want)
	}
	end, err := s.client.Offset(ctx, view, 0, -1)
	if err != nil {
		return err
	}
	if at, err := s.client.Committed(ctx, view, view, 0); err != nil || at != end || end != 1006 {
		return fmt.Errorf("committed %d, and the end is %d, want 1006: %w", at, end, err)
	}
	return nil
}
