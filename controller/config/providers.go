package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

const (
	providersKey    = "config.providers"
	providerPackage = "org.apache.kafka.common.config.provider."
)

// providerReference matches ${provider:key} and ${provider:path:key}.
var providerReference = regexp.MustCompile(`\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}`)

// ResolveProviders returns values with each reference to a provider in config.providers replaced (KIP-421). The
// replacement is not expanded again. Providers read files and the environment, so values must never come from a request.
func ResolveProviders(values map[string]string) (map[string]string, error) {
	declared := trimmedList(values[providersKey])
	resolved := make(map[string]string, len(values))
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(values)) {
		resolved[name] = providerReference.ReplaceAllStringFunc(values[name], func(reference string) string {
			m := providerReference.FindStringSubmatch(reference)
			if !slices.Contains(declared, m[1]) {
				return reference
			}
			value, err := provider{prefix: providersKey + "." + m[1] + ".", values: values}.get(m[2], m[3])
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: cannot resolve %s: %w", name, reference, err))
			}
			return value
		})
	}
	return resolved, errors.Join(errs...)
}

// undeclaredProviders reports references that stay literal text. It does not quote them: they may be passwords.
func (s *Static) undeclaredProviders() []Warning {
	declared := trimmedList(s.values[providersKey])
	undeclared := func(m []string) bool { return !slices.Contains(declared, m[1]) }
	var warnings []Warning
	for _, name := range s.Names() {
		if slices.ContainsFunc(providerReference.FindAllStringSubmatch(s.values[name], -1), undeclared) {
			warnings = append(warnings, Warning{Key: name, Text: fmt.Sprintf(
				"%s: %s refers to a provider that is not in %s, so the reference is used as literal text", s.origin[name], name, providersKey)})
		}
	}
	return warnings
}

// providerSetting matches the keys that configure a provider.
var providerSetting = regexp.MustCompile(`^config\.providers\..+\.(class|param\.allowed\.paths|param\.allowlist\.pattern)$`)

// provider is one entry of config.providers.
type provider struct {
	prefix string
	values map[string]string
}

func (p provider) setting(name string) string { return strings.TrimSpace(p.values[p.prefix+name]) }

func (p provider) get(path, key string) (string, error) {
	switch class := p.setting("class"); class {
	case providerPackage + "EnvVarConfigProvider":
		if path != "" {
			return "", errors.New("the environment provider takes only a variable name")
		}
		return p.variable(key)
	case providerPackage + "FileConfigProvider":
		return p.property(path, key)
	case providerPackage + "DirectoryConfigProvider":
		if path == "" || key != filepath.Base(key) {
			return "", errors.New("expected a directory and the name of a file in it")
		}
		content, err := p.read(filepath.Join(path, key))
		return asUTF8(content), err
	default:
		return "", fmt.Errorf("%sclass is %q, but only %sEnvVarConfigProvider, FileConfigProvider and "+
			"DirectoryConfigProvider are supported", p.prefix, class, providerPackage)
	}
}

func (p provider) variable(name string) (string, error) {
	if pattern := p.setting("param.allowlist.pattern"); pattern != "" {
		allowed, err := regexp.MatchString("^(?:"+pattern+")$", name)
		if err != nil {
			return "", fmt.Errorf("%sparam.allowlist.pattern: %w", p.prefix, err)
		}
		if !allowed {
			return "", fmt.Errorf("the variable does not match %sparam.allowlist.pattern", p.prefix)
		}
	}
	value, ok := os.LookupEnv(name)
	if !ok {
		return "", errors.New("the environment variable is not set")
	}
	return value, nil
}

func (p provider) property(file, key string) (string, error) {
	if file == "" {
		return "", errors.New("expected a properties file and a key")
	}
	content, err := p.read(file)
	if err != nil {
		return "", err
	}
	properties, err := ParseProperties(strings.NewReader(content))
	if err != nil {
		return "", err
	}
	value, ok := properties[key]
	if !ok {
		return "", errors.New("the file has no such key")
	}
	return value, nil
}

func (p provider) read(file string) (string, error) {
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	allowed := trimmedList(p.setting("param.allowed.paths"))
	if len(allowed) > 0 && !slices.ContainsFunc(allowed, func(dir string) bool { return isWithin(dir, file) }) {
		return "", fmt.Errorf("the file is outside %sparam.allowed.paths", p.prefix)
	}
	return textfile.Read(f, MaxPropertiesBytes)
}

// isWithin reports whether file is dir or lies below it, after symbolic links are resolved.
func isWithin(dir, file string) bool {
	dir, dirErr := filepath.EvalSymlinks(dir)
	file, fileErr := filepath.EvalSymlinks(file)
	relative, err := filepath.Rel(dir, file)
	return errors.Join(dirErr, fileErr, err) == nil && filepath.IsLocal(relative)
}

// trimmedList splits a list that is not in canonical form yet.
func trimmedList(value string) []string {
	items := splitList(strings.TrimSpace(value))
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	return items
}
