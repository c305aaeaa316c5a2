package manifest

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// makeTree creates files in the working directory. The content "-> TARGET" is a link, and "|" a pipe.
func makeTree(t *testing.T, files map[string]string) {
	for name, content := range files {
		err := os.MkdirAll(filepath.Dir(name), 0o700)
		switch target, isLink := strings.CutPrefix(content, "-> "); {
		case isLink:
			err = errors.Join(err, os.Symlink(target, name))
		case content == "|":
			err = errors.Join(err, syscall.Mkfifo(name, 0o600))
		default:
			err = errors.Join(err, os.WriteFile(name, []byte(content), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestSeveralInputs(t *testing.T) {
	type tree = map[string]string
	const a, b, bad = "topics: [{name: a}]", "topics: [{name: b}]", "topics: ["
	strimzi := func(name, cluster string) string {
		return "{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: " + name + ", labels: {strimzi.io/cluster: " + cluster + "}}}"
	}
	half := "\n#" + strings.Repeat("x", textfile.MaxBytes/2)

	for name, c := range map[string]struct {
		files  tree
		paths  string
		topics string // empty for an error
		says   []string
	}{
		"files in the given order": {files: tree{"1": a, "2": b}, paths: "2 1", topics: "b a"},
		"a directory by name":      {files: tree{"d/2.YML": a, "d/1.yaml": "\ufeff" + b}, paths: "d", topics: "b a"},
		"other files": {
			files: tree{
				"d/a.yaml": a, "d/a.yaml~": a, "d/a.yaml.bak": a, "d/#a.yaml#": a, "d/.a.yaml": bad, "d/.#a.yaml": "-> nowhere",
				"d/README.md": bad, "d/order.json": bad, "d/.git/x.yaml": bad, "d/schemas/order.avsc": bad,
			},
			paths: "d", topics: "a",
		},
		"a mounted ConfigMap": {
			files: tree{"d/..2027/a.yaml": a, "d/..data": "-> ..2027", "d/a.yaml": "-> ..data/a.yaml"}, paths: "d", topics: "a",
		},
		"one file under three names": {files: tree{"d/a.yaml": a, "d/b.yaml": "-> a.yaml"}, paths: "d d/a.yaml", topics: "a"},
		"a schema beside its manifest": {
			files: tree{"1": a, "d/s.yaml": "schemas: [{subject: s, file: s.avsc}]", "d/s.avsc": `"long"`}, paths: "1 d", topics: "a",
		},
		"what is not applied": {
			files: tree{"d/a.yaml": a, "d/e.yaml": "# later", "d/k.yaml": "kind: Kustomization", "d/sub/b.yaml": b}, paths: "d", topics: "a",
			says: []string{"d/e.yaml: the file is empty", "d/k.yaml: line 1: Kustomization", "d/sub: the files of a subdirectory"},
		},

		"a topic twice": {files: tree{"1": a, "2": "\n" + a}, paths: "1 2", says: []string{"2: line 2: a is also declared in line 1 of 1"}},
		"a quota twice": {
			files: tree{"1": "quotas: [{user: u, producer_byte_rate: 1}]", "2": "quotas: [{user: u, consumer_byte_rate: 2}]"}, paths: "1 2",
			says: []string{"also declared in line 1 of 1"},
		},
		"two Strimzi clusters": {files: tree{"1": strimzi("a", "x"), "2": strimzi("b", "y")}, paths: "1 2", says: []string{`"x" and "y"`}},
		"every bad file": {
			files: tree{"d/1.yaml": bad, "d/2.yaml": a, "d/3.yaml": "topic: []"}, paths: "d", says: []string{"d/1.yaml: line", "d/3.yaml: line 1"},
		},
		"an empty named file":  {files: tree{"1": a, "2": ""}, paths: "1 2", says: []string{"2: the file is empty"}},
		"only empty files":     {files: tree{"d/a.yaml": ""}, paths: "d", says: []string{"d/a.yaml: the file is empty"}},
		"an empty directory":   {files: tree{"1": a, "d/x.txt": b}, paths: "1 d", says: []string{"d: the directory has no .yaml"}},
		"a missing file":       {files: tree{"1": a}, paths: "1 2", says: []string{"open 2: no such file"}},
		"a broken link":        {files: tree{"d/a.yaml": a, "d/b.yaml": "-> gone"}, paths: "d", says: []string{"d/b.yaml: no such file"}},
		"a pipe":               {files: tree{"d/a.yaml": a, "d/b.yaml": "|"}, paths: "d", says: []string{"d/b.yaml: not a regular file"}},
		"too large altogether": {files: tree{"1": a + half, "2": b + half}, paths: "1 2", says: []string{"2: the files together exceed 32MiB"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			makeTree(t, c.files)

			var l Loader
			for path := range strings.FieldsSeq(c.paths) {
				l.Path(path)
			}
			f, said := l.File()

			var topics []string
			if said == nil {
				for _, declared := range f.topics {
					topics = append(topics, declared.Name)
				}
				said = errors.Join(f.Warnings...)
			}
			if got := strings.Join(topics, " "); got != c.topics || (said == nil) != (c.says == nil) {
				t.Fatalf("got the topics %q and %v, want %q and %q", got, said, c.topics, c.says)
			}
			for _, part := range c.says {
				if !strings.Contains(said.Error(), part) {
					t.Errorf("want %q in: %v", part, said)
				}
			}
		})
	}
}
