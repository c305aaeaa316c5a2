//go:build linux

package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	kcatOrders = "kcat -b a,b,c -t orders -q"
	batchSize  = 50
)

// ledger writes consecutive numbers to the topic orders with kcat, and remembers which were acknowledged.
type ledger struct {
	client       *machine
	next         int
	acknowledged []int // the first number of each batch
}

// during writes before, during and after an action.
func (l *ledger) during(action func()) {
	l.client.t.Helper()
	var batches atomic.Int32
	awaitBatches := func() {
		want := batches.Load() + 3
		eventually(l.client.t, func() error {
			if batches.Load() < want {
				return fmt.Errorf("the cluster acknowledges no writes after %d batches", batches.Load())
			}
			return nil
		})
	}

	ctx, cancel := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer cancel()
	writer.Go(func() {
		for ctx.Err() == nil {
			if l.writeBatch() == nil {
				batches.Add(1)
			}
			time.Sleep(200 * time.Millisecond)
		}
	})

	awaitBatches()
	action()
	awaitBatches()
}

// write has 1,000 records acknowledged.
func (l *ledger) write() {
	l.client.t.Helper()
	for range 1000 / batchSize {
		eventually(l.client.t, l.writeBatch)
	}
}

func (l *ledger) writeBatch() error {
	first := l.next
	l.next += batchSize

	_, err := l.client.try(fmt.Sprintf("seq %d %d | %s -P -X enable.idempotence=true -X message.timeout.ms=10000 "+
		"-X sticky.partitioning.linger.ms=0", first, l.next-1, kcatOrders))
	if err == nil {
		l.acknowledged = append(l.acknowledged, first)
	}
	return err
}

// verify requires that each acknowledged record is read exactly once.
func (l *ledger) verify(after string) {
	t := l.client.t
	t.Helper()
	copies := make(map[string]int)
	for record := range strings.FieldsSeq(l.client.run(kcatOrders + " -C -e")) {
		copies[record]++
	}

	var lost, duplicated int
	for _, first := range l.acknowledged {
		for i := range batchSize {
			switch n := copies[strconv.Itoa(first+i)]; {
			case n == 0:
				lost++
			case n > 1:
				duplicated++
			}
		}
	}

	total := len(l.acknowledged) * batchSize
	if lost > 0 || duplicated > 0 {
		t.Fatalf("after %s, %d of %d acknowledged records are lost, and %d are duplicated", after, lost, total, duplicated)
	}
	t.Logf("after %s, all %d acknowledged records are there", after, total)
}
