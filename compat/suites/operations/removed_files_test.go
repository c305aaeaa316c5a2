package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const formatFile, identityFile, membershipFile = "sluice.format", "meta.properties", "quorum.json"

const firstNode = "--override=node.id=1"

// namesOfTopics matches all files that tie a single node's directories to their topics.
var namesOfTopics = []string{"LOCK", formatFile, identityFile, "*/partition.metadata", "__cluster_metadata-0/*"}

// remove deletes the files of a stopped broker that match the patterns.
func (s *rig) remove(broker int, patterns ...string) {
	s.T.Helper()
	for _, pattern := range patterns {
		names := s.Files(broker, pattern)
		if len(names) == 0 {
			s.T.Fatalf("no file matches %s", pattern)
		}
		for _, name := range names {
			s.Must(os.Remove(name))
		}
	}
}

// subsets returns each selection of at least one name.
func subsets(names ...string) (all [][]string) {
	for _, name := range names {
		for _, earlier := range all {
			all = append(all, append([]string{name}, earlier...))
		}
		all = append(all, []string{name})
	}
	return all
}

// identities returns the files that a recovery must write as they were.
func (s *rig) identities(brokers []int) (text string) {
	for _, n := range brokers {
		for _, name := range []string{formatFile, identityFile} {
			content, err := os.ReadFile(s.Path(n, name))
			s.Must(err)
			text += string(content)
		}
	}
	return text
}

// A broker either writes the removed files again, or names the command that does.
func TestRemovedFilesAreWrittenAgain(t *testing.T) {
	for name, c := range map[string]struct {
		size    int
		brokers []int
		files   []string
	}{
		"a single node": {1, []int{1}, []string{formatFile, identityFile}},
		"one of three":  {3, []int{2}, []string{formatFile, identityFile, membershipFile}},
		"all three":     {3, []int{1, 2, 3}, []string{formatFile, identityFile, membershipFile}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, end := newSite(t, c.size), 100
				s.placeTopic("single", fmt.Sprint(c.brokers[0]))
				before := s.identities(c.brokers)

				for _, files := range subsets(c.files...) {
					t.Logf("without %v", files)
					lost := strings.Join(files, " ")
					isRefused := strings.Contains(lost, formatFile) || len(files) == 2
					s.Stop(c.brokers...)
					for _, n := range c.brokers {
						s.remove(n, files...)
						if isRefused {
							s.refusesToStart(n, "run `sluice recover "+s.Path(n)+"`")
							s.recoverFails("the removed files of broker", s.Path(n))
							s.recover("", s.Path(n))
						}
					}

					s.Start(c.brokers...)
					s.Healthy()
					if !isRefused {
						s.Logs(c.brokers[0], "a file was removed from the data directory")
					}
					s.Produce("t", end, end+10)
					end += 10
					s.Holds("t", 0, end)
					s.Holds("single", 0, 100)
					if after := s.identities(c.brokers); after != before {
						t.Fatalf("the files were\n%s\nand are\n%s", before, after)
					}
				}

				if c.size > 1 { // A new broker learns from quorum.json how the cluster began.
					s.Stop(3)
					s.Must(os.RemoveAll(s.Path(3)))
					s.Start(3)
					s.Healthy()
					s.Stop(1)
					s.Produce("t", end, end+10)
					s.Sluice("topic create later -p 1 -r 2")
				}
			})
		})
	}
}

// A cleaner takes every file that does not change, and the metadata log of an idle broker too.
func TestRecoveryAfterACleanerOfOldFiles(t *testing.T) {
	old := []string{"LOCK", formatFile, identityFile, "*/partition.metadata"}

	t.Run("a cluster", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			s := newSite(t, 3)
			s.servedBy(1, 0, 100)
			s.Stop(1, 2, 3)
			for n := 1; n <= 3; n++ {
				s.remove(n, append(old, membershipFile)...)
			}
			s.recover("t-0 1 0-99", s.Path(1), s.Path(2), s.Path(3))
			s.Start(1, 2, 3)
			s.servedBy(2, 0, 100)
		})
	})

	t.Run("a single node", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			s := newSite(t, 1)
			s.placeTopic("other", "1")
			s.Stop(1)
			s.remove(1, old...)
			s.recover("t-0 1 0-99", s.Path(1))
			s.Start(1)
			s.Healthy()
			s.Holds("t", 0, 100)

			s.Sluice("topic create sparse -p 5")
			s.Sluice("produce sparse -p 1", "record")
			s.Stop(1)
			s.remove(1, append(old, "__cluster_metadata-0/*")...)
			s.recoverFails("--override node.id=ID", s.Path(1), "--yes", "--adopt", "*")
			s.recoverFails("pass --adopt '*'", s.Path(1), "--yes", firstNode)
			s.recover("sparse-4 1 none any from 0 adopted t-0 1 0-99", s.Path(1), "--adopt", "*,other=renamed", firstNode)
			s.Start(1)
			s.Sluice("cluster confirm-settings")
			s.Healthy()
			s.Produce("t", 100, 110)
			s.Holds("t", 0, 110)
			s.Holds("renamed", 0, 100)
		})
	})
}

func TestRemovedLockDoesNotHideABroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.remove(1, "LOCK", formatFile, identityFile)
		s.offline(false, "in use by a broker", "recover", s.Path(1), "--yes")
		s.offline(false, "in use by a broker", "log", "survive", s.Path(1, "t-0"), "--yes")
		s.offline(false, "in use by a broker", "log", "reset-wal", s.Path(1), "--yes")

		s.Stop(1)
		s.offline(true, "has no LOCK file, so make sure that it is stopped", "recover", s.Path(1), "--yes")
		s.Start(1)
		s.Holds("t", 0, 100)
	})
}

func TestRemovedIDsKeepTheWriteAheadLog(t *testing.T) {
	for name, c := range map[string]struct {
		topics    []string
		left      int64 // bytes of the last append that reach each segment
		ambiguous bool
	}{
		"the only topic":    {topics: []string{"t"}},
		"a matching header": {topics: []string{"t", "u"}, left: 70},
		"no evidence":       {topics: []string{"t", "u"}, ambiguous: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, 1)
				s.Sluice("topic create t -p 1")
				s.Produce("t", 0, 5) // The first append only creates the write-ahead log.
				time.Sleep(200 * time.Millisecond)
				synced, err := os.Stat(s.Files(1, "t-0/*.log")[0])
				s.Must(err)
				kept := map[string]int64{"t": synced.Size()}

				s.Produce("t", 5, 10)
				for _, topic := range c.topics[1:] {
					s.Sluice("topic create " + topic + " -p 1")
					s.Produce(topic, 0, 10)
				}
				time.Sleep(200 * time.Millisecond) // The segments are written, but not yet synced.
				s.Brokers[0].Kill()
				time.Sleep(time.Minute) // In a bubble, a killed broker holds the directory's own lock until its code has ended.

				var restores []func()
				for _, topic := range c.topics {
					s.Must(os.Truncate(s.Files(1, topic+"-0/*.log")[0], kept[topic]+c.left))
					file := s.Path(1, topic+"-0", "partition.metadata")
					content, err := os.ReadFile(file)
					s.Must(err)
					restores = append(restores, func() { s.Must(os.WriteFile(file, content, 0o600)) })
				}
				s.remove(1, namesOfTopics...)

				if c.ambiguous {
					for _, restore := range restores {
						s.recoverFails("to TOPIC-0/partition.metadata", s.Path(1), "--yes", "--adopt", "*", firstNode)
						restore()
					}
				}
				s.recover("t-0 1 0-9", s.Path(1), "--adopt", "*", firstNode)
				s.Start(1)
				for _, topic := range c.topics {
					s.Holds(topic, 0, 10)
				}
			})
		})
	}
}

func TestRemovedIDOfATieredTopicIsNotReplaced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 1, append(site.NewStore(t).Settings(), "sluice.remote.upload.interval.ms=1000")...)
		s.Sluice("topic create t -p 1 -c remote.storage.enable=true")
		s.Produce("t", 0, 100)
		s.Poll("an upload", func() bool { return len(s.Files(1, "t-0/*.remote")) > 0 })
		s.Stop(1)
		s.remove(1, namesOfTopics...)

		before := fmt.Sprint(s.Files(1, "t-0*/*"))
		s.offline(false, "use sluice cluster restore", "recover", s.Path(1), "--yes", "--adopt", "*", "--without-bucket", firstNode)
		if after := fmt.Sprint(s.Files(1, "t-0*/*")); after != before {
			t.Errorf("the files were %s, and are %s", before, after)
		}
	})
}

func TestRemovedIncarnationStillShowsAMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.servedBy(1, 0, 100)
		s.Stop(1, 2, 3)
		for n := 1; n <= 3; n++ {
			s.remove(n, identityFile, membershipFile, "incarnation.json")
			s.refusesToStart(n, "run `sluice recover ")
		}

		s.remove(3, "__cluster_metadata-0/replica.metadata")
		s.recoverFails("--override node.id=ID", s.Path(3), "--yes")
		s.recoverFails("has no such node", s.Path(3), "--yes", "--override=node.id=7")
		s.offline(true, "done", "recover", "--yes", s.Path(1), s.Path(2), s.Path(3), "--override=node.id=3")
		s.Start(1, 2, 3)
		s.servedBy(3, 0, 100)

		s.Stop(2)
		s.remove(2, identityFile, membershipFile, "incarnation.json", "__cluster_metadata-0/*")
		s.recoverFails("belongs to a broker of a cluster", s.Path(2), "--yes", "--adopt", "*", "--override=node.id=2")
	})
}

func TestRemovedFilesNeedSluicesJournal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, dir := &rig{site.Of(t)}, t.TempDir()
		s.Must(os.Mkdir(filepath.Join(dir, "journal"), 0o750))
		for _, name := range []string{"WiredTigerLog.1", "0000000000000001.wal"} {
			s.Must(os.WriteFile(filepath.Join(dir, "journal", name), []byte("of another program"), 0o600))
		}
		s.recoverFails("is not a data directory", dir, "--yes", "--adopt", "*", firstNode)
	})
}
