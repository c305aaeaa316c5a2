package startup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/controller/config"
)

const (
	// Overrides is the name of the layer that the command line fills.
	Overrides = "--override"

	// imageDefaultsFile exists only in Sluice's images. It is outside /etc/sluice, where a user's mount would hide it.
	imageDefaultsFile = "/usr/share/sluice/image.properties"
	// developmentFile exists only in the development image.
	developmentFile = "/usr/share/sluice/development"
	// ImageMarkerFile is an empty file in each data directory that an image or an import since 0.11 has created.
	ImageMarkerFile = "sluice.image-config"
)

// kafkaFiles are the configuration files that Kafka's images read, in order of precedence.
var kafkaFiles = []string{
	"/mnt/shared/config/server.properties",
	bitnamiMountedFile,
	"/opt/bitnami/kafka/config/server.properties",
	"/etc/kafka/kafka.properties",
	"/etc/kafka/docker/server.properties",
}

// image describes the image in which the broker runs. It is zero elsewhere.
type image struct {
	present, development bool
	defaults             config.Layer
	// standsIn is true if the files, volumes and defaults of Kafka's images apply.
	standsIn bool
}

// InImage reports whether this process runs in one of Sluice's images.
func InImage() bool { return exists("/", imageDefaultsFile) }

// InDevelopmentImage reports whether this process runs in the image that has a shell.
func InDevelopmentImage() bool { return exists("/", developmentFile) }

// translateInPlace is translate with the rules of the image, if there is one.
func translateInPlace(in Input) (Result, error) {
	defaults, err := readLayer(in.Root + imageDefaultsFile)
	if errors.Is(err, fs.ErrNotExist) {
		return translate(in)
	} else if err != nil {
		return Result{}, err
	}
	defaults.Name = "image"
	defaults.Defaults = true
	in.image = image{present: true, development: exists(in.Root+"/", developmentFile), defaults: defaults}
	file, fileErr := in.kafkaFile()

	// Kafka's file could change the node id, the retention or the access rules of data that was written without it.
	earlier, err := translate(in)
	if hasData(earlier.Dir) && !exists(earlier.Dir, ImageMarkerFile) {
		if file.Name != "" {
			earlier.Warnings = append(earlier.Warnings, config.Warning{Text: fmt.Sprintf(
				"ACTION REQUIRED: %s is not read, because %q holds data that was written without it: to apply the file, mount it at %s",
				file.Name, earlier.Dir, serviceFile)})
		}
		return earlier, err
	}
	if fileErr != nil {
		return Result{}, in.explainOwner(fileErr)
	}

	in.image.standsIn = true
	if file.Name != "" {
		in.Layers = slices.Concat([]config.Layer{file}, in.Layers)
	}
	result, err := translateStandIn(in)
	result.KafkaFile = file.Name
	result.Warnings = append(result.Warnings, in.unreadFiles()...)

	if file.Name != "" && result.Dir != "" && !hasData(result.Dir) && hasData(earlier.Dir) {
		return Result{}, fmt.Errorf("%s names the data directory %q, but %q holds this broker's data: set KAFKA_LOG_DIRS to the one to use",
			file.Name, result.Dir, earlier.Dir)
	}
	return result, err
}

// translateStandIn also finds the data directory, and applies what kafka-storage has left there. If no directory may be
// used, the result has none.
func translateStandIn(in Input) (Result, error) {
	result, err := translate(in)

	dir, dirErr := result.Dir, error(nil)
	isNamed := in.Dir != "" || dir != in.DefaultDir || (result.Static != nil && result.Static.Get("log.dirs") != "")
	if !isNamed {
		dir, dirErr = in.findDataDir()
	} else if isKafkas(dir) && hasPartitions(dir) {
		dirErr = kafkaDataError(dir, in.DefaultDir)
	}
	if dirErr != nil {
		result.Dir = ""
		return result, errors.Join(err, dirErr)
	}

	formatted, formatErr := readFormat(dir)
	if dir != result.Dir || len(formatted.Values) > 0 {
		in.DefaultDir = dir
		in.Layers = slices.Concat([]config.Layer{formatted}, in.Layers)
		result, err = translate(in)
	}
	return result, errors.Join(err, formatErr)
}

// explainOwner adds both users and the remedy to a denial in an image.
func (in Input) explainOwner(err error) error {
	if !in.image.present {
		return err
	}
	return datadir.ExplainOwner(err)
}

// kafkaFile returns the first of kafkaFiles that has settings, under its path. It returns none if the broker's own file has any.
func (in Input) kafkaFile() (config.Layer, error) {
	if slices.ContainsFunc(in.Layers, isOwnFile) {
		return config.Layer{}, nil
	}

	for _, name := range kafkaFiles {
		layer, err := readLayer(in.Root + name)
		if len(layer.Values) > 0 || (err != nil && !errors.Is(err, fs.ErrNotExist)) {
			return layer, err
		}
	}
	return config.Layer{}, nil
}

func isOwnFile(l config.Layer) bool {
	return l.Name != Environment && l.Name != Overrides && len(l.Values) > 0
}

func readLayer(name string) (config.Layer, error) {
	f, err := os.Open(name)
	if err != nil {
		return config.Layer{}, err
	}
	defer f.Close()

	layer, err := config.ReadLayer(name, f)
	if err != nil {
		return config.Layer{}, fmt.Errorf("%s: %w", name, err)
	}
	return layer, nil
}

// MarkImage records that the image's rules apply to a directory without data. It follows Mark.
func MarkImage(dir string) error {
	if hasData(dir) {
		return nil
	}

	d, err := datadir.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()

	f, err := d.FS.OpenFile(filepath.Join(dir, ImageMarkerFile), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), d.FS.SyncDir(dir))
}
