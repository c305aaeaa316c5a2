package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// A run is the directory of one plan on one binary, locked by this process.
type run struct {
	options   options
	installed *installation
	dir       string
	results   *os.File
	left      []method // the methods that had not finished when the run was opened
}

// openRun continues the run with the same binary, harness and plan, or starts it again if it had finished.
func openRun(o options, installed *installation, p plan) (*run, error) {
	var binary []byte
	planText, err := json.Marshal(p)
	if err == nil && !o.Kafka {
		binary, err = os.ReadFile(o.binary)
	}
	if err != nil {
		return nil, err
	}

	name := shortHash(string(binary), installed.hash, fmt.Sprint(workerFlags), string(planText))
	dir, err := filepath.Abs(filepath.Join(o.out, name))
	if err != nil {
		return nil, err
	}
	r := &run{options: o, installed: installed, dir: dir}
	if err := r.lock(); err != nil {
		return nil, err
	}

	if err := r.prepare(p.Methods, planText, binary); err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

func (r *run) lock() (err error) {
	if err := os.MkdirAll(r.path(dataDir), 0o755); err != nil {
		return err
	}
	r.results, err = os.OpenFile(r.path(resultsFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}

	if err := syscall.Flock(int(r.results.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		r.results.Close()
		return fmt.Errorf("another process is running these tests in %s: %w", r.dir, err)
	}
	return nil
}

func (r *run) prepare(methods []method, planText, binary []byte) error {
	earlier, err := readResults(r.dir)
	if err != nil {
		return err
	}

	r.left = unfinished(methods, earlier)
	if len(r.left) == 0 {
		r.left = methods
		if err := r.results.Truncate(0); err != nil {
			return err
		}
		if err := os.RemoveAll(r.path(logsDir)); err != nil {
			return err
		}
	}
	fmt.Printf("running %d of %d test methods in %s\n", len(r.left), len(methods), r.dir)

	if err := os.MkdirAll(r.path(logsDir), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(r.path(planFile), planText, 0o644); err != nil {
		return err
	}

	// The run has its own copy of the binary, so a build in the meantime does not change it.
	os.Remove(r.path(binaryFile))
	return os.WriteFile(r.path(binaryFile), binary, 0o755)
}

func (r *run) path(name string) string {
	return filepath.Join(r.dir, name)
}

// record appends a result. Several goroutines may call it.
func (r *run) record(res result) error {
	_, err := r.results.WriteString(res.line())
	return err
}

func (r *run) close() {
	os.Remove(r.path(binaryFile))
	r.results.Close()
}
