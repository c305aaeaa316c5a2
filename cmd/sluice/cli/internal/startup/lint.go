package startup

import (
	"fmt"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/volumes"
	"github.com/sluicelog/sluice/controller/config"
)

// The packaged service runs as serviceUser in the root directory, and reads serviceFile.
const (
	serviceUser = "sluice"
	serviceFile = "/etc/sluice/server.properties"
)

var pathKey = regexp.MustCompile(`\.(file|location|dirs?)$`)

// storageWarnings reports the settings that name a place which does not last. It leaves out relative paths and a container's
// volumes, because lint often runs in another directory and without them.
func (in Input) storageWarnings(r Result) (warnings []config.Warning) {
	for _, risk := range volumes.Survey(r.Static, r.Dir, false) {
		isSet := filepath.IsAbs(strings.TrimPrefix(r.Static.Get(risk.Setting), "file://")) && (risk.Setting != "log.dirs" || in.Dir == "")
		if isSet && slices.Contains([]volumes.Cause{volumes.PrivateTemporary, volumes.Temporary, volumes.Memory}, risk.Cause) {
			warnings = append(warnings, config.Warning{Key: risk.Setting, Text: risk.String()})
		}
	}
	return warnings
}

// serviceWarnings reports the paths in the packaged service's file that may work for the caller, but not for the service.
func (in Input) serviceWarnings(static *config.Static) (warnings []config.Warning) {
	values := readProperties(in.Root + serviceFile)
	if len(values) == 0 || len(in.Layers) == 0 || !maps.Equal(values, in.Layers[0].Values) {
		return nil
	}

	lookup := in.lookupUser
	if lookup == nil {
		lookup = user.Lookup
	}
	account, err := lookup(serviceUser)
	if err != nil {
		return nil
	}

	for _, key := range static.Names() {
		path, _, _ := static.Lookup(key)
		if k, known := config.BrokerKey(key); !known || k.Inert || path == "" || !pathKey.MatchString(key) {
			continue
		}

		if !filepath.IsAbs(path) {
			warnings = append(warnings, config.Warning{Key: key, Text: fmt.Sprintf(
				"%s=%s is a relative path, and the service starts in /: write an absolute path", key, path)})
		} else if isUnreadable(path, account) {
			warnings = append(warnings, config.Warning{Key: key, Text: fmt.Sprintf(
				"%s: the service's user %s cannot read %s: run chgrp %[2]s and chmod g+r on it", key, serviceUser, path)})
		}
	}
	return warnings
}

// isUnreadable reports whether the mode of a regular file certainly keeps a user out.
func isUnreadable(path string, account *user.User) bool {
	var stat unix.Stat_t
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || unix.Stat(path, &stat) != nil {
		return false
	}
	if strconv.Itoa(int(stat.Uid)) == account.Uid || stat.Mode&unix.S_IROTH != 0 {
		return false
	}
	if stat.Mode&unix.S_IRGRP == 0 { // With an ACL, the group's bits limit every entry.
		return true
	}

	groups, err := account.GroupIds()
	_, noACL := unix.Getxattr(path, "system.posix_acl_access", nil)
	return err == nil && noACL != nil && !slices.Contains(groups, strconv.Itoa(int(stat.Gid)))
}
