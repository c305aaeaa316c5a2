package operations

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/internal/bubble"
)

const formatFile, identityFile, membershipFile = "sluice.format", "meta.properties", "quorum.json"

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
			s.recoverFails("pass --adopt '*'", s.Path(1), "--yes")
			s.recover("sparse-4 1 none any from 0 adopted t-0 1 0-99", s.Path(1), "--adopt", "*,other=renamed")
			s.Start(1)
			s.Sluice("cluster confirm-settings")
			s.Healthy()
			s.Produce("t", 100, 110)
			s.Holds("t", 0, 110)
			s.Holds("renamed", 0, 100)
		})
	})
}
