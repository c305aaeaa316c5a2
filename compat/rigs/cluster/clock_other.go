//go:build !linux || !amd64

package cluster

import (
	"errors"
	"os"
)

func executableMemory() (*os.File, error) {
	return nil, errors.New("a broker's own clock needs Linux on amd64")
}
