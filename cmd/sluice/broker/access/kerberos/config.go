package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode"
)

const (
	defaultConfigFile = "/etc/krb5.conf"
	// maxConfigFiles ends a cycle of includes.
	maxConfigFiles = 100
)

// Config is the part of a krb5.conf that Sluice uses.
type Config struct {
	DefaultRealm string

	ticketFile string              // default_ccache_name
	dnsLookup  string              // dns_lookup_kdc
	kdcs       map[string][]string // by realm
	realms     map[string]string   // by host or domain
	paths      map[path][]string   // the realms between two others
}

// ReadConfig reads files and those that they include. The first value of a setting wins. Without files it reads
// /etc/krb5.conf, if that exists.
func ReadConfig(files ...string) (Config, error) {
	r := configReader{Config: Config{kdcs: map[string][]string{}, realms: map[string]string{}, paths: map[path][]string{}}}
	if _, err := os.Stat(defaultConfigFile); len(files) == 0 && !errors.Is(err, fs.ErrNotExist) {
		files = []string{defaultConfigFile}
	}

	for _, file := range files {
		if err := r.read(file); err != nil {
			return Config{}, fmt.Errorf("read the Kerberos configuration: %w", err)
		}
	}
	return r.Config, nil
}

// realmOf returns the realm that [domain_realm] gives a host, or "".
func (c Config) realmOf(host string) string {
	realm := c.realms[host]
	for realm == "" && host != "" {
		_, host, _ = strings.Cut(host, ".")
		realm = cmp.Or(c.realms["."+host], c.realms[host])
	}
	return realm
}

type configReader struct {
	Config
	files int
}

func (r *configReader) read(file string) error {
	r.files++
	if r.files > maxConfigFiles {
		return fmt.Errorf("%s: more than %d files are included", file, maxConfigFiles)
	}
	data, err := readFile(file)
	if err != nil {
		return err
	}

	relations, err := parseProfile(data)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	for _, rel := range relations {
		if err := r.apply(file, rel); err != nil {
			return err
		}
	}
	return nil
}

func (r *configReader) apply(file string, rel relation) error {
	switch rel.section + "/" + rel.group + "/" + rel.name {
	case "//include":
		return r.read(rel.value)
	case "//includedir":
		return r.readDir(rel.value)
	case "libdefaults//default_realm":
		if strings.ContainsFunc(rel.value, func(c rune) bool { return c <= ' ' || c > '~' }) {
			return fmt.Errorf("%s: default_realm %+.100q is not a realm", file, rel.value)
		}
		r.DefaultRealm = cmp.Or(r.DefaultRealm, rel.value)
	case "libdefaults//default_ccache_name":
		r.ticketFile = cmp.Or(r.ticketFile, rel.value)
	case "libdefaults//dns_lookup_kdc":
		r.dnsLookup = cmp.Or(r.dnsLookup, strings.ToLower(rel.value))
	case "realms/" + rel.group + "/kdc":
		r.kdcs[rel.group] = append(r.kdcs[rel.group], strings.Fields(rel.value)...)
	case "capaths/" + rel.group + "/" + rel.name:
		ends := pathOf(rel.group, rel.name)
		r.paths[ends] = append(r.paths[ends], strings.Fields(rel.value)...)
	case "domain_realm//" + rel.name:
		r.realms[rel.name] = cmp.Or(r.realms[rel.name], rel.value)
	}
	return nil
}

// readDir skips hidden files and the backups of editors and package managers, as MIT Kerberos does.
func (r *configReader) readDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	isPunctuation := func(c rune) bool { return !unicode.IsLetter(c) && !unicode.IsDigit(c) && c != '-' && c != '_' }
	for _, entry := range entries {
		name := entry.Name()
		isBackup := !strings.HasSuffix(name, ".conf") && strings.ContainsFunc(name, isPunctuation)
		if entry.IsDir() || name[0] == '.' || isBackup {
			continue
		}
		if err := r.read(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}
