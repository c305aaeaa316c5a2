// Command transfer moves money between two accounts in Postgres, and tells of it in a topic: each transfer is in both
// or in neither, whatever crashes when. It begins where the life before it was ended.
//
//	transfer -postgres DSN -brokers HOST:PORT,... -id NAME -topic TOPIC -transfers 10
//
// With -prepare Postgres takes part with PREPARE TRANSACTION, as databases do that are one of several. Without it
// its one transaction decides, which is less to do.
//
// With -steps it says each step that it has made, and waits for a line before it goes on. The exit status is 3 when
// another instance has taken over.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/txn/twophase"
)

// service is one life of the program.
type service struct {
	id, topic string
	prepare   bool
	seeds     kgo.Opt
	bank      *bank
	phases    *twophase.Client
	producer  *kgo.Client // nil: it has to be made, behind a recovery
	step      func(name string)
}

func main() {
	dsn := flag.String("postgres", "", "where Postgres is")
	brokers := flag.String("brokers", "localhost:9092", "brokers to begin with")
	transfers := flag.Int("transfers", 10, "how many there are to be in the end")
	steps := flag.Bool("steps", false, "wait for a line behind each step")
	s := &service{step: func(string) {}}
	flag.StringVar(&s.id, "id", "transfers", "the transactional id")
	flag.StringVar(&s.topic, "topic", "transfers", "the topic, of two partitions")
	flag.BoolVar(&s.prepare, "prepare", false, "prepare in Postgres as well")
	flag.Parse()
	if *steps {
		in := bufio.NewReader(os.Stdin)
		s.step = func(name string) {
			fmt.Println(name)
			_, _ = in.ReadString('\n') // at the end it goes on by itself
		}
	}
	s.seeds = kgo.SeedBrokers(strings.Split(*brokers, ",")...)
	err := s.run(context.Background(), *dsn, *transfers)
	if err != nil {
		fmt.Fprintln(os.Stderr, "transfer:", err)
	}
	switch {
	case replaced(err):
		os.Exit(3)
	case err != nil:
		os.Exit(1)
	}
}

// replaced tells that another instance has the transactional id now.
func replaced(err error) bool {
	return errors.Is(err, errReplaced) || errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch)
}

func (s *service) run(ctx context.Context, dsn string, transfers int) (err error) {
	if s.bank, err = openBank(ctx, dsn, s.id, s.prepare); err != nil {
		return err
	}
	defer s.bank.close()
	if s.phases, err = twophase.New(s.seeds); err != nil {
		return err
	}
	defer s.phases.Close()
	defer s.drop()
	for n := 1; ; {
		err := s.next(ctx, &n, transfers)
		switch {
		case err == nil && n > transfers:
			return nil
		case replaced(err), errors.Is(err, errRestored), errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
			return err
		case err != nil: // a broker or Postgres is away: what was begun is ended when they are back
			fmt.Fprintln(os.Stderr, "again, after:", err)
			s.drop()
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// drop forgets the producer, whose state nobody knows after an error.
func (s *service) drop() {
	if s.producer != nil {
		s.producer.Close()
		s.producer = nil
	}
}

// next makes one transfer, unless it was made before.
func (s *service) next(ctx context.Context, n *int, last int) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	if s.producer == nil {
		if err := s.recover(ctx); err != nil {
			return fmt.Errorf("recover: %w", err)
		}
	}
	made, err := s.bank.made(ctx, *n)
	if err != nil {
		return err
	}
	if !made && *n <= last {
		if err := s.transfer(ctx, *n); err != nil {
			return fmt.Errorf("transfer %d: %w", *n, err)
		}
	}
	*n++
	return nil
}

// recover ends what the life before left open, on both sides, as it was decided; what was not is aborted.
func (s *service) recover(ctx context.Context) error {
	left, err := s.phases.Recover(ctx, s.id)
	if err != nil {
		return err
	}
	if s.bank.cluster, err = s.phases.ClusterID(ctx); err != nil {
		return err
	}
	var prepared *twophase.Token
	if left != nil && left.Prepared {
		prepared = &left.Token
	}
	if err := s.bank.adopt(ctx, prepared); err != nil {
		return err
	}
	if left != nil {
		s.step("recovery found it")
		commit, err := s.bank.decide(ctx, s.bank.scope, left.Token, false)
		if err != nil {
			return err
		}
		s.step("recovery decided")
		if err := left.End(ctx, commit && left.Prepared); err != nil {
			return err
		}
		s.step("recovery ended it")
	}
	if err := s.bank.recover(ctx); err != nil {
		return err
	}
	s.producer, err = kgo.NewClient(s.seeds, kgo.TransactionalID(s.id), kgo.DefaultProduceTopic(s.topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RetryTimeout(5*time.Second), kgo.RecordDeliveryTimeout(10*time.Second))
	return err
}

// transfer is the recipe.
func (s *service) transfer(ctx context.Context, n int) error {
	t := transferOf(n)
	if err := s.producer.BeginTransaction(); err != nil {
		return err
	}
	err := s.producer.ProduceSync(ctx,
		&kgo.Record{Partition: 0, Value: fmt.Appendf(nil, "%d %s %d", n, t.from, -t.amount)},
		&kgo.Record{Partition: 1, Value: fmt.Appendf(nil, "%d %s %d", n, t.to, t.amount)}).FirstErr()
	if err != nil {
		return err
	}
	s.step("written")
	id, epoch, err := s.producer.ProducerID(ctx)
	if err != nil {
		return err
	}
	if err := s.bank.checkUnused(ctx, twophase.Token{ProducerID: id, Epoch: epoch}); err != nil {
		return errors.Join(err, s.producer.EndTransaction(ctx, kgo.TryAbort))
	}
	token, err := s.phases.Prepare(ctx, s.producer)
	if err != nil {
		return err
	}
	s.step("prepared")
	commit := true
	if s.prepare {
		if err := s.bank.prepare(ctx, t, token); err != nil {
			return err
		}
		s.step("prepared in Postgres")
		if commit, err = s.bank.decide(ctx, s.bank.scope, token, true); err != nil {
			return err
		}
		s.step("decided")
		err = s.bank.complete(ctx, s.bank.prefix()+token.String(), commit)
	} else {
		err = s.bank.commit(ctx, t, token)
	}
	if err != nil {
		return err
	}
	s.step("committed in Postgres")
	if !commit {
		return errReplaced // who else would have decided otherwise
	}
	if err := s.producer.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	s.step("committed")
	return nil
}
