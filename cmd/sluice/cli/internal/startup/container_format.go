package startup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/vfs"
)

// formatFile holds the settings that "kafka-storage format" has left for the first start, as a JSON object. They include
// passwords, so the broker removes the file once it has stored them.
const formatFile = "sluice.first-start"

// Format leaves settings for the first start in dir. It changes nothing, and returns false, if dir has data.
func Format(dir string, settings map[string]string) (formatted bool, err error) {
	if hasData(dir) {
		return false, nil
	}
	if err := Mark(dir, false); err != nil {
		return false, err
	}
	if err := MarkImage(dir); err != nil {
		return false, err
	}

	text, err := json.Marshal(settings)
	if err != nil {
		return false, err
	}
	d, err := datadir.Open(dir)
	if err != nil {
		return false, err
	}
	defer d.Close()

	return true, vfs.WriteFileAtomic(datadir.FS(d.FS, dir), filepath.Join(dir, formatFile), text)
}

// readFormat returns an empty layer if Format has left nothing.
func readFormat(dir string) (config.Layer, error) {
	layer := config.Layer{Name: "kafka-storage format"}
	if !exists(dir, formatFile) {
		return layer, nil
	}

	name := filepath.Join(dir, formatFile)
	text, err := os.ReadFile(name)
	if err != nil {
		return layer, datadir.ExplainOwner(err, dir)
	}
	if err := json.Unmarshal(text, &layer.Values); err != nil {
		return layer, fmt.Errorf("%s: %w; run kafka-storage format again, or remove the file", name, err)
	}
	return layer, nil
}

// FinishFormat removes what Format has left. The broker calls it after a successful start.
func FinishFormat(dir string) error {
	if err := os.Remove(filepath.Join(dir, formatFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
