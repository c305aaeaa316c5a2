package startup

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
)

// rejectNewf rejects a start on a new data directory. A broker that has data has run in this way, so it gets a warning.
func (r *reading) rejectNewf(key, format string, args ...any) {
	r.unlessUsed = append(r.unlessUsed, config.Warning{Key: key, Text: fmt.Sprintf(format, args...)})
}

// judge turns the findings of rejectNewf into either warnings or an error.
func (in Input) judge(findings []config.Warning, dir string) ([]config.Warning, error) {
	if (!in.Starts && !in.Lint) || in.Used || hasData(dir) {
		return findings, nil
	}

	var errs []error
	for _, f := range findings {
		errs = append(errs, errors.New(f.Text))
	}
	return nil, errors.Join(errs...)
}

// spell returns a key in the form in which the user gives settings: as a variable in an image or beside other variables.
func (r *reading) spell(key string, beside ...string) string {
	if written := r.asVariable(key); written != key { // Bitnami's form would override the plain one.
		return written
	}
	if r.in.image.present || r.source(beside...).Name == Environment {
		return variable(key)
	}
	return key
}

// usualProvider matches a reference to one of Kafka's config providers under its usual name.
var usualProvider = regexp.MustCompile(`\$\{(env|file|dir|directory):`)

// checkAccess rejects settings that seem to keep clients out, but do not.
func (r *reading) checkAccess(s *config.Static) {
	const everyone = "allow.everyone.if.no.acl.found"
	if value, _, _ := s.Lookup(everyone); value == "false" && s.LacksAuthorizerChoice() {
		r.rejectNewf(everyone, "%s=false would allow every client everything: set %s=%s, or remove it",
			r.asWritten(everyone), r.spell(config.AuthorizerKey, everyone), config.StandardAuthorizer)
	}

	const superUsers = "super.users"
	if len(s.Authorization().SuperUsers) > 0 && s.LacksAuthorizerChoice() {
		r.rejectNewf(superUsers, "%s restricts no client without an authorizer: set %s=%s to enforce ACLs, "+
			"or %[2]s= with an empty value to allow every client everything",
			r.asWritten(superUsers), r.spell(config.AuthorizerKey, superUsers), config.StandardAuthorizer)
	}

	for _, name := range s.Names() {
		key, known := config.BrokerKey(name)
		if value, _, _ := s.Lookup(name); known && !key.Inert && key.Sensitive() && usualProvider.MatchString(value) {
			r.rejectNewf(name, "%s has a placeholder that would itself be the secret: write the value, or declare its provider in %s",
				r.asWritten(name), r.spell("config.providers", name))
		}
	}
}

// retentionUnits are by the end of a key. The same number in the right key could mean far less than in the misspelt one.
var retentionUnits = map[string]string{".ms": " in milliseconds", ".minutes": " in minutes", ".hours": " in hours", ".bytes": " in bytes"}

// checkRetention rejects an unknown key that seems to decide which records are kept.
func (r *reading) checkRetention(s *config.Static) {
	meant := s.MisspeltRetentions()
	for _, name := range slices.Sorted(maps.Keys(meant)) {
		if r.isExplained(name) {
			continue
		}

		r.explain(name)
		deciding := "the default"
		if key := s.DecidingKey(meant[name]); key != "" {
			deciding = r.asWritten(key)
		}
		text := fmt.Sprintf("%s is not read, so %s would decide which records are deleted: set %s%s instead, or remove it",
			r.asWritten(name), deciding, r.spell(meant[name], name), retentionUnits[path.Ext(meant[name])])
		r.unlessUsed = append(r.unlessUsed, config.Warning{Key: name, Text: text, Ignored: true}) // as the warning that it replaces
	}
}

// checkMountedDir rejects Bitnami's variable for another directory of mounted files, which may demand logins.
func (r *reading) checkMountedDir() {
	const name = "KAFKA_MOUNTED_CONF_DIR"
	dir := strings.TrimRight(r.in.Getenv(name), "/")
	r.explain("mounted.conf.dir")
	if dir == "" || dir == bitnamiDirs[0] {
		return
	}

	if entries, err := os.ReadDir(r.in.Root + dir); len(entries) > 0 || errors.Is(err, fs.ErrPermission) {
		r.rejectf("the files in %s are not read, because %s is not supported: mount them at %s, and remove the variable", dir, name, bitnamiDirs[0])
	}
}

// checkUnreadFiles rejects a mounted file that loses to another, if only the loser restricts clients.
func (r *reading) checkUnreadFiles() {
	for _, layer := range r.in.unreadLayers() {
		unread := reading{layers: []config.Layer{layer}}
		for _, key := range []string{"authorizer.class.name", "listeners"} {
			if unread.restricts(key) && !r.restricts(key) {
				r.rejectNewf(key, "%s is not read, because another file has settings, so clients would get in despite its %s: "+
					"keep the settings in one file, or remove the mount", layer.Name, key)
			}
		}
	}
}

// restricts reports whether a key keeps clients out.
func (r *reading) restricts(key string) bool {
	if key != "listeners" {
		return r.get(key) != ""
	}

	for _, e := range endpoints(r.get(key)) {
		if protocol := r.protocol(e); strings.HasPrefix(protocol, "SASL") || protocol == "SSL" {
			return true
		}
	}
	return false
}
