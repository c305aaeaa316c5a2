package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// progressSample is the number of bytes that were acknowledged at a time.
type progressSample struct {
	at    time.Duration
	bytes int64
}

// produceBytes sends at the top rate until o.Bytes are acknowledged.
func produceBytes(o loadOptions) (loadResult, error) {
	load, err := o.startSenders(nil)
	if err != nil {
		return loadResult{}, err
	}
	s, beginErr := o.begin(&load.records)
	var samples []progressSample
	load.await(func() bool {
		samples = append(samples, progressSample{time.Since(s.begun), load.bytes()})
		return load.bytes() >= o.Bytes
	})
	stopErr := load.stop()
	r, endErr := s.end()
	r.WorstSecond = worstSecond(samples)
	return r, errors.Join(beginErr, stopErr, endErr)
}

// worstSecond returns the lowest rate in a sliding window of one second, or the mean rate of a shorter run.
func worstSecond(samples []progressSample) float64 {
	if len(samples) < 2 {
		return 0
	}
	between := func(from, to progressSample) float64 {
		return float64(to.bytes-from.bytes) / (to.at - from.at).Seconds()
	}
	worst, from := between(samples[0], samples[len(samples)-1]), 0
	for _, to := range samples {
		for ; to.at-samples[from].at >= time.Second; from++ {
			worst = min(worst, between(samples[from], to))
		}
	}
	return worst
}

// refill sends at the top rate until the page cache is as dirty as under a lasting load, or o.Bytes are acknowledged.
// That is when the kernel starts writeback, or when it is clear that the broker writes its pages back itself.
func refill(o loadOptions) (loadResult, error) {
	load, err := o.startSenders(nil)
	if err != nil {
		return loadResult{}, err
	}
	load.await(func() bool {
		var cache pageCache
		cache, err = readPageCache()
		sent := load.bytes()
		return err != nil || sent >= o.Bytes || cache.dirty >= cache.writebackLimit || sent > 256<<20 && cache.dirty < sent/2
	})
	return loadResult{}, errors.Join(err, load.stop())
}

// catchUpConsumers share the partitions of the topic.
const catchUpConsumers = 4

// catchUp consumes from the start of the topic while it sends at the top rate, for o.Spell or until o.Bytes are consumed.
func catchUp(o loadOptions) (loadResult, error) {
	load, err := o.startSenders(nil)
	if err != nil {
		return loadResult{}, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), o.Spell)
	defer cancel()
	sectors := diskStat(o.Dir, statReadSectors)
	s, beginErr := o.begin(&load.records)
	var consumed atomic.Int64
	var consumers sync.WaitGroup
	errs := make([]error, catchUpConsumers)
	for i := range errs {
		consumers.Go(func() { errs[i] = o.consumePart(ctx, i, &consumed) })
	}
	load.await(func() bool { return ctx.Err() != nil || consumed.Load() >= o.Bytes })
	r, endErr := s.end()
	r.Consumed, r.DeviceRead = consumed.Load(), (diskStat(o.Dir, statReadSectors)-sectors)*sectorBytes
	cancel()
	stopErr := load.stop()
	consumers.Wait()
	return r, errors.Join(beginErr, endErr, stopErr, errors.Join(errs...))
}

// consumePart reads the partitions of one consumer until ctx ends.
func (o loadOptions) consumePart(ctx context.Context, consumer int, consumed *atomic.Int64) error {
	from := map[int32]kgo.Offset{}
	for partition := consumer; partition < o.Partitions; partition += catchUpConsumers {
		from[int32(partition)] = kgo.NewOffset().At(0)
	}
	// Records count when their fetch is complete, so the default of 50 MB would be too coarse for a few seconds.
	client, err := o.newClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{o.Topic: from}), kgo.FetchMaxBytes(8<<20))
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err := fetches.Err(); err != nil {
			return err
		}
		consumed.Add(int64(fetches.NumRecords() * o.Size))
	}
}

// schedule gives each request of an open loop its time. Latency counts from that time, so it includes the wait for a free
// connection. A nil schedule has no times and no end.
type schedule struct {
	every, warm, spell time.Duration

	mu        sync.Mutex
	start     time.Time // of the first request
	issued    time.Duration
	latencies []float64 // in milliseconds, of the requests after the warm-up
}

// next waits until the next request is due. It returns false when the schedule has ended.
func (s *schedule) next() (due time.Time, ok bool) {
	if s == nil {
		return due, true
	}
	s.mu.Lock()
	if s.start.IsZero() {
		s.start = time.Now()
	}
	due, ok = s.start.Add(s.issued), s.issued < s.warm+s.spell
	s.issued += s.every
	s.mu.Unlock()
	if ok {
		time.Sleep(time.Until(due))
	}
	return due, ok
}

// acknowledged records the latency of a request.
func (s *schedule) acknowledged(due time.Time) {
	if s == nil {
		return
	}
	took := time.Since(due)
	s.mu.Lock()
	defer s.mu.Unlock()
	if due.Sub(s.start) >= s.warm {
		s.latencies = append(s.latencies, took.Seconds()*1e3)
	}
}

// producePaced sends o.Rate records per second for o.Spell, and waits for all of them.
func producePaced(o loadOptions) (loadResult, error) {
	pace := &schedule{every: time.Duration(o.PerBatch) * time.Second / time.Duration(max(o.Rate, 1)), warm: o.Warm, spell: o.Spell}
	load, err := o.startSenders(pace)
	if err != nil {
		return loadResult{}, err
	}
	time.Sleep(o.Warm)
	s, beginErr := o.begin(&load.records)
	load.running.Wait()
	r, endErr := s.end()
	slices.Sort(pace.latencies)
	r.P50, r.P99, r.P999 = quantile(pace.latencies, 0.5), quantile(pace.latencies, 0.99), quantile(pace.latencies, 0.999)
	return r, errors.Join(beginErr, endErr, load.stop())
}
