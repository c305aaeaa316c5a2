//go:build linux

package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
)

// cached returns a directory under ~/.cache/sluice, and fills it unless an earlier run has. All checkouts share it. It
// appears whole or not at all, so runs may overlap.
func cached(name string, fill func(dir string) error) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "sluice", name)
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}

	partial := fmt.Sprint(dir, ".", os.Getpid())
	if err := os.MkdirAll(partial, 0o755); err != nil {
		return "", err
	}
	defer exec.Command("rm", "-rf", "--one-file-system", partial).Run() // A failed debootstrap can leave mounts.
	if err := fill(partial); err != nil {
		return "", err
	}

	if err := os.Rename(partial, dir); err != nil && !errors.Is(err, os.ErrExist) {
		return "", err
	}
	return dir, nil
}

// bootstrapScript installs Debian in $0 from the mirror $1. Each machine copies the result, so the script removes what none needs.
const bootstrapScript = `
debootstrap --variant=minbase --include=ca-certificates,dbus,iproute2,kcat,needrestart,openssl,procps,sudo,systemd-sysv bookworm "$0" "$1" >&2
cd "$0"
rm -rf var/cache/apt/archives/*.deb var/lib/apt/lists/* usr/share/doc/* usr/share/locale/* var/lib/dbus/machine-id
truncate -s 0 etc/machine-id etc/resolv.conf etc/apt/sources.list
systemctl --root . enable systemd-networkd
systemctl --root . mask systemd-sysctl systemd-binfmt systemd-modules-load console-getty getty@ apt-daily.timer apt-daily-upgrade.timer
`

// debianRoot returns the root file system from which machines are copied.
var debianRoot = sync.OnceValues(func() (string, error) {
	return cached(fmt.Sprintf("machines/%.6x", sha256.Sum256([]byte(bootstrapScript))), func(dir string) error {
		mirrors, err := output(exec.Command("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"))
		if err != nil {
			return err
		}
		mirror, _, _ := strings.Cut(string(mirrors), "\n")
		if mirror == "" {
			return errors.New("apt knows no Debian mirror; add one to its sources, and run apt-get update")
		}

		_, err = output(exec.Command("unshare", "--mount", "sh", "-ec", bootstrapScript, dir, mirror))
		return err
	})
})

// releasedDist returns the directory with the artifacts of the latest release. That release's own program builds them.
var releasedDist = sync.OnceValues(func() (string, error) {
	makefile, err := os.ReadFile(filepath.Join(checkout.root, "Makefile"))
	if err != nil {
		return "", err
	}
	latest := regexp.MustCompile(`(?m)^RELEASED := .* (\w+)$`).FindSubmatch(makefile)
	if latest == nil {
		return "", errors.New("the Makefile has no list RELEASED")
	}
	return distOf(string(latest[1]))
})

// building lets one test at a time build a commit, because they would use the same directories.
var building sync.Mutex

// distOf returns the directory with the artifacts of a commit.
func distOf(commit string) (string, error) {
	building.Lock()
	defer building.Unlock()

	return cached("releases/dist-"+hostPlatform.arch+"-"+commit, func(dir string) error {
		const script = `experiment=$("$0/compat/checkout.sh" "$2" "$1")
			go -C "$1/cmd/sluice/packaging/release" run -exec "env GOEXPERIMENT=$experiment" . -platforms "$3" -out "$4"`
		tree := filepath.Join(checkout.temp, commit)
		_, err := output(exec.Command("bash", "-o", "pipefail", "-ec", script, checkout.root, tree, commit, hostPlatform.String(), dir))
		return err
	})
}
