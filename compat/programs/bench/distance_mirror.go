package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// farMirrorCase mirrors one busy partition among idle ones from each system to one more Sluice broker, through the link.
// It compares the rate with that of a plain TCP connection.
type farMirrorCase struct{ roundTrip time.Duration }

const (
	farMirrorRecords = 400 << 10 // of 1 KiB
	// farMirrorSkipped are copied before the measurement, while TCP and the mirror's fetches grow.
	farMirrorSkipped = farMirrorRecords / 4
)

func (c farMirrorCase) key() string {
	return distanceName(c.roundTrip, "mirror of 1 busy and 20 idle partitions")
}

func (farMirrorCase) size() int { return 3 }

func (c farMirrorCase) run(t *table, systems []*system, s settings) error {
	dir := filepath.Join(s.dir, "standby")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	standby, err := newSluice(systems[0].brokers[0].argv[0], dir, []string{dir}, s.with)
	if err != nil {
		return err
	}
	defer standby.kill()

	var plain []float64
	rates := make([][]float64, len(systems))
	shares := make([][]float64, len(systems))
	for range s.pairs {
		limit, err := plainRate(time.Second + 30*c.roundTrip)
		if err != nil {
			return err
		}
		plain = append(plain, limit)

		for i, source := range systems {
			got, err := mirrorRate(source, standby)
			if err != nil {
				return fmt.Errorf("%s from %s: %w", c.key(), source.name, err)
			}
			rates[i] = append(rates[i], got)
			shares[i] = append(shares[i], got/limit)
		}
	}

	share := line{what: "share of one TCP connection", format: "%.2f"}
	if c.roundTrip >= regional {
		share = share.bound(0.9)
	}
	t.add(distanceName(c.roundTrip, "one TCP connection"), "", "", mebibytes, [][]float64{plain})
	t.add(c.key(), "as source", "as source", mebibytes, rates)
	t.add(c.key(), "as source", "as source", share, shares)
	return nil
}

// mirrorRate returns the MiB/s at which an empty standby copies a backlog.
func mirrorRate(source, standby *system) (perSecond float64, err error) {
	if err := standby.recreate(); err != nil {
		return 0, err
	}

	// With one replica, writing the backlog does not wait for the link.
	busy := fmt.Sprint("busy-", time.Now().UnixNano())
	err = source.administer(func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.CreateTopic(ctx, 1, 1, nil, busy)
		return err
	})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, source.deleteTopic(busy), source.awaitRemoval(busy)) }()

	err = source.withTopic(20, nil, func(idle string) error {
		backlog := loadOptions{Kind: "fill", Size: 1024, Records: farMirrorRecords, Linger: 5 * time.Millisecond}
		if _, err := generate(backlog.against(source, busy)); err != nil {
			return err
		}
		if err := standby.sluice("mirror", "create", "bench", "--from", source.brokers[0].far, "--topics", busy+"|"+idle); err != nil {
			return err
		}
		defer standby.kill()

		return standby.administer(func(ctx context.Context, admin *kadm.Client) (err error) {
			perSecond, err = copyRate(ctx, admin, busy)
			return err
		})
	})
	return perSecond, err
}

// copyRate watches the end of a copy. That advances in a burst for each response, so the measurement begins at the end of one.
func copyRate(ctx context.Context, admin *kadm.Client, topic string) (float64, error) {
	// A longer pause than this lies between two responses. Near its source, a mirror has none and small responses.
	const pause = 100 * time.Millisecond
	type sample struct {
		end int64
		at  time.Time
	}

	var first, last sample
	settled := false
	for ; last.end < farMirrorRecords; time.Sleep(10 * time.Millisecond) {
		if ctx.Err() != nil {
			return 0, fmt.Errorf("only %d of %d records were copied: %w", last.end, farMirrorRecords, ctx.Err())
		}
		ends, err := admin.ListEndOffsets(ctx, topic)
		listed, ok := ends.Lookup(topic, 0)
		if err != nil || !ok || listed.Err != nil || listed.Offset == last.end {
			continue
		}

		if last.end >= farMirrorSkipped && last.end <= 2*farMirrorSkipped && !settled {
			settled = time.Since(last.at) > pause
			if settled || first.end == 0 {
				first = last
			}
		}
		last = sample{end: listed.Offset, at: time.Now()}
	}

	if first.end == 0 {
		return 0, errors.New("half of the backlog had arrived before the measurement began")
	}
	return float64(last.end-first.end) / 1024 / last.at.Sub(first.at).Seconds(), nil
}

// plainRate returns the MiB/s of one TCP connection through the link. It warms up for d, and then measures as long.
func plainRate(d time.Duration) (float64, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	var sender sync.WaitGroup
	defer sender.Wait()
	defer listener.Close()
	sender.Go(func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		for chunk := make([]byte, 1<<20); err == nil; { // The receiver ends this by closing.
			_, err = conn.Write(chunk)
		}
	})

	conn, err := net.Dial("tcp", farAddress(listener.Addr().String()))
	if err != nil {
		return 0, err
	}
	defer conn.Close()

	var received int64
	for range 2 {
		if err := conn.SetReadDeadline(time.Now().Add(d)); err != nil {
			return 0, err
		}
		received, err = io.Copy(io.Discard, conn)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return 0, errors.Join(errors.New("the plain connection ended early"), err)
		}
	}
	return float64(received) / (1 << 20) / d.Seconds(), nil
}
