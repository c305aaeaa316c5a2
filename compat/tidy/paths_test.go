package tidy

import (
	"go/ast"
	"go/types"
	"path"
	"regexp"
	"strings"
	"testing"
)

// byPath matches the functions that find a file by its path, or return a file system that does.
var byPath = regexp.MustCompile(`^(vfs\.OS|filepath\.(Walk|WalkDir|Glob)|` +
	`(os|syscall|unix)\.(Open|OpenFile|OpenRoot|Create|CreateTemp|Mkdir|MkdirAll|MkdirTemp|ReadFile|WriteFile|ReadDir|Remove|RemoveAll|` +
	`Rename|Unlink|Rmdir|Stat|Lstat|Statfs|Chmod|Chown|Chtimes|Utimes|Link|Symlink|Truncate|DirFS|CopyFS))$`)

// storageFolders hold the code that works in a locked directory.
var storageFolders = regexp.MustCompile(`^(log|replica|controller|txn|` +
	`cmd/sluice/(broker/(api|assembly|features|forward|host)|cli/internal/(kraft|overlay|unclean)))/`)

// mayUsePaths lists the folders and files among those that may use paths, with the reason.
var mayUsePaths = map[string]string{
	"log/vfs":                               "is the file system layer",
	"log/remotetest":                        "starts servers for tests",
	"log/bucket/dir.go":                     "a bucket, which has no lock and may be mounted later",
	"log/store/store.go":                    "the default file system",
	"log/store/check.go":                    "the default file system",
	"log/internal/wal/pair_check.go":        "compares two paths",
	"log/internal/pace/readahead_linux.go":  "reads /sys",
	"controller/config/providers.go":        "reads the configuration",
	"controller/internal/schema/schematest": "files of tests",

	"cmd/sluice/broker/features/objects/objectstore": "reads credentials",
	"cmd/sluice/broker/features/volumes":             "reports where paths lead",
	"cmd/sluice/broker/host/mounts":                  "reports where paths lead",
}

// TestStorageUsesItsFileSystem keeps every access to a data directory on the descriptor that vfs.OSFS holds for it.
func TestStorageUsesItsFileSystem(t *testing.T) {
	for _, s := range sources(t) {
		if s.test || !storageFolders.MatchString(s.name) || mayUsePath(s.name) {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && byPath.MatchString(types.ExprString(sel)) {
				t.Errorf("%s:%d: %s reaches whatever is at the path now: use the vfs.FS that has locked the directory",
					s.name, s.line(n.Pos()), types.ExprString(sel))
			}
			return true
		})
	}
}

func mayUsePath(name string) bool {
	for ; strings.Contains(name, "/"); name = path.Dir(name) {
		if mayUsePaths[name] != "" {
			return true
		}
	}
	return false
}
