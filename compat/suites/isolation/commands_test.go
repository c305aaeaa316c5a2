package isolation

import (
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// The client asks a random broker for metadata, so several commands run at once.
func TestProduceCommandLeavesAFrozenBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{3, 2, 1})

		const commands = 10
		results := make(chan error, commands)
		var inputs []io.WriteCloser
		for range commands {
			inputs = append(inputs, startProduce(s, results))
		}

		sendLine(s, inputs, 3*time.Second)
		s.Brokers[2].Signal(syscall.SIGSTOP)
		defer s.Brokers[2].Signal(syscall.SIGCONT)
		for range 3 { // The commands then have their default timeout, which is shorter than that of a request.
			sendLine(s, inputs, time.Second)
		}

		finishProduce(s, inputs, results)
		records := site.Of(t, s.Brokers[:2]...).Sluice("consume t -e")
		if got := strings.Count(records, "record"); got != 4*commands {
			t.Errorf("got %d records, want %d", got, 4*commands)
		}
	})
}

// startProduce runs sluice produce on topic t with broker 3 as its bootstrap server, and returns its input.
func startProduce(s *site.Site, results chan<- error) io.WriteCloser {
	stdin, input := io.Pipe()
	var messages strings.Builder
	cmd := site.Command(s.T, "produce", "t", "-b", s.Brokers[2].Address())
	cmd.Stdin = stdin
	cmd.Stderr = &messages
	s.Must(cmd.Start())

	go func() {
		err := cmd.Wait()
		if err != nil {
			err = fmt.Errorf("%w: %s", err, &messages)
		}
		stdin.CloseWithError(err)
		results <- err
	}()
	time.Sleep(time.Millisecond) // The time seeds the client's choice.
	return input
}

func sendLine(s *site.Site, inputs []io.WriteCloser, pause time.Duration) {
	for _, input := range inputs {
		_, err := fmt.Fprintln(input, "record")
		s.Must(err)
	}
	time.Sleep(pause)
}

func finishProduce(s *site.Site, inputs []io.WriteCloser, results <-chan error) {
	for _, input := range inputs {
		s.Must(input.Close())
	}
	for range inputs {
		if err := <-results; err != nil {
			s.T.Error(err)
		}
	}
}

func TestCommandOnASurvivorBlamesNoListener(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		s.Brokers[0].Kill()
		s.Brokers[1].Kill()
		time.Sleep(3 * time.Second)

		r := site.Of(t, s.Brokers[2]).Try("txn list")
		if r.Status == 0 || strings.Contains(r.Stderr, "advertised.listeners") || !strings.Contains(r.Stderr, "no active controller") {
			t.Errorf("txn list: %+v", r)
		}
	})
}
