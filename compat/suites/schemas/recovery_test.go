package schemas

import (
	"os"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestRestoreSkipsIDs restores the same backups twice, and then a single node without its journal.
func TestRestoreSkipsIDs(t *testing.T) {
	t.Parallel()
	for name, brokers := range map[string][]int{"single node": {1}, "cluster": {1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := site.StartWithRegistry(t, len(brokers))
				s.Healthy()
				issued := map[int]bool{}
				registerNew := func() {
					id := register(s, registryOf(s), "s", numbered(len(issued)))
					if issued[id] {
						t.Fatalf("id %d was issued twice: %v", id, issued)
					}
					issued[id] = true
					s.Stop(brokers...)
				}
				registerNew()
				var restores []func()
				command := []string{"recover", "--restored", "--yes"}
				for _, n := range brokers {
					restores, command = append(restores, s.BackUp(s.Path(n))), append(command, s.Path(n))
				}
				s.Start()
				registerNew()
				for range 2 {
					for _, restore := range restores {
						restore()
					}
					s.Must(s.Exec("", command...).Err())
					s.Start()
					registerNew()
				}
				if len(brokers) == 1 {
					restores[0]()
					s.Must(os.RemoveAll(s.Path(1, "journal")))
					s.Start()
					registerNew()
				}
			})
		})
	}
}

// TestLostSchemasReturnFromTheTopic loses the end of the metadata, but not the registry's topic.
func TestLostSchemasReturnFromTheTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.StartWithRegistry(t, 1)
		register(s, registryOf(s), "kept", numbered(1))
		s.Stop(1)
		older := s.BackUp(s.Path(1, "__cluster_metadata-0"))
		s.Start()
		lost := register(s, registryOf(s), "lost", numbered(2))
		s.Await(`"subject\W+lost`, "consume _sluice_schemas -e")
		s.Stop(1)
		older()
		s.Must(s.Exec("", "recover", "--yes", s.Path(1)).Err())
		s.Start()
		if id := register(s, registryOf(s), "later", numbered(3)); id <= lost {
			t.Fatalf("id %d follows the lost id %d", id, lost)
		}
		s.Await(`"subject\W+later`, "consume _sluice_schemas -e")
		s.Sluice("config set broker sluice.schema.registry.follow.topic=_sluice_schemas")
		awaitID(s, lost)
		s.Sluice("config set broker --unset sluice.schema.registry.follow.topic")
		register(s, registryOf(s), "last", numbered(4))
		_, err := registryOf(s).SchemaByVersion(t.Context(), "lost", 1)
		s.Must(err)
	})
}
