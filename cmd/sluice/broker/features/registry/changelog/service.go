package changelog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/catalog"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/replica/engine"
)

// pollInterval is how often a broker looks for new records and for a change of leadership.
const pollInterval = 200 * time.Millisecond

// Feature exchanges schemas with topics. It is idle until the registry has a schema or follows a topic.
var Feature = host.Feature{Name: "the topic of the schema registry", Start: start}

// Service follows and publishes on the partitions that its broker leads.
type Service struct {
	host.Quiet
	env       *host.Env
	log       *slog.Logger
	catalog   *catalog.Catalog
	image     atomic.Pointer[meta.Image] // set before Controller.Image returns it
	failure   atomic.Pointer[string]     // of the last step
	publisher publisher
}

func start(env *host.Env) host.Part {
	s := &Service{env: env, log: env.Logger.With("component", "schemas")}
	s.catalog = host.Find[interface{ Schemas() *catalog.Catalog }](env.Parts).Schemas()
	s.failure.Store(new(""))
	wake := env.Tasks.Loop(func(ctx context.Context) time.Duration {
		img := s.image.Load()
		s.report(errors.Join(s.follow(ctx, img), s.publish(ctx, img)))
		s.catalog.Recheck(ctx, img.Schemas())
		return pollInterval
	})
	env.Controller.Subscribe(func(_, img *meta.Image) {
		s.image.Store(img)
		if _, _, bytes := img.Schemas().Size(); bytes > 0 || Following(img, env.Config) != "" {
			wake(0)
		}
	})
	return s
}

// Following returns the topic that the registry follows, or "".
func Following(img *meta.Image, settings *config.Resolver) string {
	if img.FeatureLevel() < feature.Level6 {
		return ""
	}
	if topic := settings.Layers().BrokerText(config.RegistryFollowKey); topic != "" {
		return topic
	}
	id, offset := img.Schemas().Followed()
	if t := img.Topic(meta.SchemasTopic); t != nil && (img.Mirrored(t.Name) != nil || t.ID == id && offset != meta.FollowEnded) {
		return t.Name
	}
	return ""
}

// report logs a failure once. The errors of a failover are no failure: the next leader continues.
func (s *Service) report(err error) {
	failure := ""
	if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, kerr.NotLeaderForPartition) && !errors.Is(err, kerr.InvalidUpdateVersion) {
		failure = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	if before := s.failure.Swap(&failure); failure != "" && failure != *before {
		s.log.Warn("failed to exchange schemas with a topic; retrying", "error", failure)
	}
}

// led returns the only partition of a topic if this broker leads it.
func led(e *engine.Engine, t *meta.Topic) *engine.Partition {
	if t == nil {
		return nil
	}
	if p := e.Get(t.Name, 0); p != nil && p.ID().Topic == t.ID && p.Serving() {
		return p
	}
	return nil
}

func warning(text, remedy string) health.Problem {
	return health.Problem{Kind: "schema_registry", Text: text, Remedy: remedy}
}

// Problems implements host.Part.
func (s *Service) Problems() []health.Problem {
	all := problemsOf(s.image.Load(), s.env.Config, s.catalog)
	if failure := *s.failure.Load(); failure != "" {
		all = append(all, warning(failure, "correct the cause; the broker retries"))
	}
	return all
}

func problemsOf(img *meta.Image, settings *config.Resolver, parsed *catalog.Catalog) (all []health.Problem) {
	schemas := img.Schemas()
	var first *meta.Schema
	invalid := 0
	for d := range parsed.Invalid(schemas) {
		if invalid++; first == nil {
			first = d
		}
	}
	if first != nil {
		all = append(all, warning(fmt.Sprintf("%d imported schemas cannot be parsed, so their records cannot be validated or filtered (id %d: %q)",
			invalid, first.ID, first.Invalid), "delete their versions permanently, and import corrected schemas"))
	}
	if _, _, bytes := schemas.Size(); bytes > meta.MaxSchemaBytes*9/10 {
		all = append(all, warning(fmt.Sprintf("the schemas take %d of %d MiB", bytes>>20, meta.MaxSchemaBytes>>20), "delete unused subjects permanently"))
	}
	id, _ := schemas.Followed()
	switch topic := Following(img, settings); {
	case topic == "":
	case !followable(img.Topic(topic)):
		all = append(all, warning(fmt.Sprintf("the followed topic %.250q does not exist with exactly one partition", topic),
			"correct "+config.RegistryFollowKey))
	case img.Topic(topic).ID == id && schemas.FollowProblem() != "":
		all = append(all, warning(fmt.Sprintf("records of the followed topic %s were skipped, the first at %s", topic, schemas.FollowProblem()),
			"compare the registries, and import the missing schemas once the topic is no longer followed"))
	}
	return all
}
