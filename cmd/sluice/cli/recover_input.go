package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/unclean"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// surveyInput is the argument that stands for surveys on standard input.
const surveyInput = "-"

// paths returns the arguments that name a data directory or a file.
func (r *recovery) paths(args []string) []string {
	if r.survey {
		return args
	}
	return slices.DeleteFunc(slices.Clone(args), func(name string) bool { return name == surveyInput })
}

// loadInput reads consecutive surveys from standard input, if an argument asks for that. It skips those of the opened
// data directories, so that each broker can get the same input.
func (r *recovery) loadInput(args []string) error {
	if !slices.Contains(args, surveyInput) {
		return nil
	}

	decoder := json.NewDecoder(textfile.NewReader(r.stdin))
	for read := 0; ; read++ {
		var text json.RawMessage
		err := decoder.Decode(&text)
		switch {
		case errors.Is(err, io.EOF) && read == 0:
			return usagef("standard input has no survey; with kubectl exec or docker exec, pass -i")
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return usagef("survey %d of standard input is not the output of `sluice recover --survey`: %w", read+1, err)
		}

		s, err := unclean.ReadSurvey(bytes.NewReader(text))
		if err != nil {
			return usagef("survey %d of standard input: %w", read+1, err)
		}
		opened := func(d *unclean.Directory) bool {
			return d.Survey.Cluster == s.Cluster && d.Survey.Broker == s.Broker && d.Survey.Directory == s.Directory
		}
		if !slices.ContainsFunc(r.dirs, opened) {
			r.surveys = append(r.surveys, s)
		}
	}
}
