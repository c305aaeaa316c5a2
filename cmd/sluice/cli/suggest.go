package cli

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

func suggest(name string, known []string) string { return wording.Suggest(name, known) }

func suggestFlag(cmd *cobra.Command, name string) string {
	var known []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			known = append(known, f.Name)
		}
	})
	if best := wording.Nearest(name, known); best != "" {
		return fmt.Sprintf("; did you mean --%s?", best)
	}
	return ""
}
