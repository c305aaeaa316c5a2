package startup

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
	"github.com/sluicelog/sluice/cmd/sluice/ops/manifest"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// Environment is the name of the layer that config.FromEnv fills.
	Environment = "environment"
	// MarkerFile is an empty file in each data directory whose configuration is translated and checked.
	MarkerFile = "sluice.strict-config"
)

// plaintextMap matches a listener.security.protocol.map in which every listener is PLAINTEXT.
var plaintextMap = regexp.MustCompile(`^([\w-]+:PLAINTEXT(,|$))+$`)

// Input is what a broker process was given.
type Input struct {
	Layers []config.Layer
	Getenv func(name string) string
	// Dir overrides log.dirs. DefaultDir applies if neither is set.
	Dir, DefaultDir string
	Hostname        string
	// Root is prepended to the fixed paths of container images.
	Root string
	// Lint rejects a misspelt restriction and invalid declarations even if the data directory has data.
	Lint bool
	// Starts is true if a broker is about to start with the result. Some input is then rejected unless the directory has data.
	Starts bool
	// Development allows a cluster's settings on a single node.
	Development bool
	// AllInterfaces makes the default listener bind all interfaces, as it does in the images.
	AllInterfaces bool
	// Used stands for a data directory with data, which this process cannot see.
	Used bool

	// lookupUser replaces user.Lookup in tests.
	lookupUser func(name string) (*user.User, error)
	// readMounts replaces mounts.Read in tests.
	readMounts func() mounts.Table

	image image
}

// Result is the configuration to start with. Warnings is also set when Load fails.
type Result struct {
	Static *config.Static
	// Dir is empty if no data directory is configured and there is no default, or if an image's volumes allow none.
	Dir      string
	Warnings []config.Warning
	// KafkaFile is the path of the file of a Kafka image that was read, if any.
	KafkaFile string
	// ErrAlone, if set, rejects a new data directory once the start finds that config.Static.SoleSeed is this node.
	ErrAlone error
}

// Load reads the configuration. It writes no file.
func Load(in Input) (Result, error) {
	result, err := translateInPlace(in)
	result.Warnings = slices.Concat(result.Warnings, javaWarnings(in.Getenv), in.synonymWarnings())
	for _, layer := range in.Layers {
		result.Warnings = slices.Concat(result.Warnings, encodingWarnings(layer), decorationWarnings(layer))
	}
	if err != nil {
		return result, err
	}
	result.Warnings = append(result.Warnings, result.Static.ReplicationWarnings(recordedLevel(result.Dir))...)
	result.Warnings = append(result.Warnings, in.directoryWarnings(result.Static)...)
	var errs []error
	used := in.Used || hasData(result.Dir)
	if in.Lint {
		result.Warnings = slices.Concat(result.Warnings, in.storageWarnings(result), in.serviceWarnings(result.Static))
		errs = append(errs, CheckTrial(result.Static, result.Dir))
	}
	for _, misspelt := range result.Static.MisspeltRestrictions() {
		if value, _, _ := result.Static.Lookup(misspelt.Key); plaintextMap.MatchString(value) {
			continue // It restricts nothing, and has the warning of an unknown key.
		}
		if in.Lint || !used {
			errs = append(errs, errors.New(misspelt.Text))
		} else { // The broker has run without the restriction, and its clients may depend on that.
			misspelt.Text = "ACTION REQUIRED: " + misspelt.Text
			result.Warnings = append(result.Warnings, misspelt)
		}
	}
	declared, topicList, err := manifest.FromSettings(result.Static)
	for _, w := range cmp.Or(declared, &manifest.File{}).Warnings {
		result.Warnings = append(result.Warnings, config.Warning{Key: manifest.FileKey, Text: w.Error()})
	}
	if topicList != nil && !in.Lint && used { // Earlier releases ignored the list.
		result.Warnings, topicList = append(result.Warnings, config.Warning{Key: manifest.TopicsKey, Text: "no topic is created: " + topicList.Error()}), nil
	}
	if err != nil && !in.Lint && used {
		result.Warnings, err = append(result.Warnings, config.Warning{Key: manifest.FileKey, Text: "nothing is applied: " + err.Error()}), nil
	}
	return result, errors.Join(append(errs, topicList, err)...)
}

func translate(in Input) (Result, error) {
	r := newReading(in)
	configuredDir := cmp.Or(in.Dir, r.get("log.dirs"), r.get("log.dir"))
	r.translateImages()
	r.translateListeners()
	r.applyBitnamiDefaults()
	r.checkKeys()
	result, err := in.resolve(r.layers)
	if err == nil {
		r.checkValues(result.Static)
		r.checkReplication(result.Static)
		result.ErrAlone = r.errAlone
		r.checkImageDefaults(result.Static)
		r.checkUnreadFiles()
		r.checkAccess(result.Static)
		r.checkRetention(result.Static)
		r.suggestRemote(result.Static)
	}
	tolerated, rejected := in.judge(r.unlessUsed, result.Dir)
	result.Warnings = slices.Concat(r.refine(result.Warnings), r.warnings, tolerated, linkedPartitions(result.Dir))
	if !exists(result.Dir, MarkerFile) {
		if literal, ok := r.literal(configuredDir); ok {
			literal.Warnings = append(literal.Warnings, linkedPartitions(literal.Dir)...)
			return literal, nil
		}
	}
	return result, errors.Join(append(r.problems, rejected, err)...)
}

func (in Input) resolve(layers []config.Layer) (Result, error) {
	defaults := in.image.defaults
	defaults.AllInterfaces = in.bindsAll()
	static, warnings, err := config.NewStatic(slices.Concat([]config.Layer{defaults}, layers)...)
	result := Result{Static: static, Warnings: warnings}
	if err == nil {
		result.Dir = cmp.Or(in.Dir, static.Get("log.dirs"), in.DefaultDir)
	} else {
		raw := reading{layers: layers}
		result.Dir = cmp.Or(in.Dir, raw.get("log.dirs"), raw.get("log.dir"), in.DefaultDir)
	}
	return result, err
}

// literal returns the untranslated configuration, if it differs and leads to the data of an earlier release.
func (r *reading) literal(configuredDir string) (Result, bool) {
	result, err := r.in.resolve(r.in.Layers)
	var differences []string
	if !hasData(result.Dir) && hasData(configuredDir) { // The first release did not resolve config providers.
		differences = append(differences, fmt.Sprintf("log.dirs resolves to %q: stop the broker and move the data there", result.Dir))
		result.Dir = configuredDir
	}
	for _, key := range r.translated {
		differences = append(differences, "the setting "+key+" is NOT APPLIED as the configuration implies: set it under that name")
	}
	for _, problem := range r.problems {
		differences = append(differences, problem.Error())
	}
	if err != nil || len(differences) == 0 || !hasData(result.Dir) || exists(result.Dir, MarkerFile) {
		return Result{}, false
	}
	untranslated := newReading(r.in)
	untranslated.checkValues(result.Static)
	untranslated.checkReplication(result.Static)
	result.Warnings = slices.Concat(untranslated.refine(result.Warnings), untranslated.warnings, untranslated.unlessUsed)
	for _, problem := range untranslated.problems {
		if !slices.Contains(differences, problem.Error()) {
			differences = append(differences, problem.Error())
		}
	}
	for _, text := range differences {
		result.Warnings = append(result.Warnings, config.Warning{Text: fmt.Sprintf(
			"ACTION REQUIRED: starting as before because %q holds the data of an earlier release, but %s", result.Dir, text)})
	}
	return result, true
}

// Mark creates MarkerFile in a directory that no broker has used yet. It must run before the broker creates its files.
func Mark(dir string, worldReadable bool) error {
	if isUsed(vfs.OS(), dir) {
		return nil
	}
	_, wrongUser := datadir.CheckRoot(dir) // The broker logs the warnings.
	_, unmounted := datadir.CheckMounts(dir, "")
	if err := errors.Join(wrongUser, unmounted); err != nil {
		return err
	}

	mode := os.FileMode(0o750)
	if worldReadable {
		mode = 0o755
	}
	if err := vfs.OS().MkdirAll(dir, mode); err != nil {
		return fmt.Errorf("create the data directory: %w", err)
	}
	d, err := datadir.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	if isUsed(d.FS, dir) { // A volume was mounted meanwhile.
		return nil
	}

	f, err := d.FS.OpenFile(filepath.Join(dir, MarkerFile), os.O_WRONLY|os.O_CREATE, mode&0o666)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), d.FS.SyncDir(dir))
}

func isUsed(fsys vfs.FS, dir string) bool {
	return formatRemoved(fsys, dir) || slices.ContainsFunc([]string{"sluice.format", "meta.properties", MarkerFile}, func(name string) bool {
		_, err := fsys.Stat(filepath.Join(dir, name))
		return err == nil
	})
}

// hasData recognizes Sluice's data as a broker's start does, even after a cleaner of old files has passed.
func hasData(dir string) bool { return exists(dir, "sluice.format") || formatRemoved(vfs.OS(), dir) }

func formatRemoved(fsys vfs.FS, dir string) bool {
	return dir != "" && (&store.Options{FS: fsys, Dir: dir}).FormatRemoved()
}

func exists(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return dir != "" && err == nil
}

// reading is a translation in progress.
type reading struct {
	in         Input
	layers     []config.Layer
	bitnami    bool
	translated []string // keys whose value differs from the literal reading
	explained  []string // unknown or inert keys that have a specific warning or error
	problems   []error
	errAlone   error            // see Result.ErrAlone
	unlessUsed []config.Warning // see rejectNewf
	warnings   []config.Warning
}

func newReading(in Input) *reading {
	r := &reading{in: in, layers: slices.Clone(in.Layers)}
	for i := range r.layers {
		r.layers[i].Values = maps.Clone(r.layers[i].Values)
	}
	return r
}

// source returns the layer of highest precedence that has one of the keys, or the zero Layer.
func (r *reading) source(keys ...string) config.Layer {
	for _, layer := range slices.Backward(r.layers) {
		for _, key := range keys {
			if _, ok := layer.Values[key]; ok {
				return layer
			}
		}
	}
	return config.Layer{}
}

func (r *reading) get(key string) string { return strings.TrimSpace(r.source(key).Values[key]) }

func (r *reading) set(layer config.Layer, key, value string) {
	before := r.get(key)
	layer.Values[key] = value
	if r.get(key) != before && !slices.Contains(r.translated, key) {
		r.translated = append(r.translated, key)
	}
}

func (r *reading) rejectf(format string, args ...any) {
	r.problems = append(r.problems, fmt.Errorf(format, args...))
}

func (r *reading) warnf(key, format string, args ...any) {
	r.warnings = append(r.warnings, config.Warning{Key: key, Text: fmt.Sprintf(format, args...)})
}
