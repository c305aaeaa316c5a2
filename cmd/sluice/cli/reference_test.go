package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const referencePage = "../../../docs/reference/commands.md"

// TestGeneratedReference compares docs/reference/commands.md with the commands. With -update it writes the page.
func TestGeneratedReference(t *testing.T) {
	e := &env{ctx: t.Context(), stdout: &buffer{}, stderr: &buffer{}}
	want := reference(e.root())
	if *update {
		if err := os.WriteFile(referencePage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(referencePage)
	if err != nil || string(got) != want {
		t.Errorf("docs/reference/commands.md differs from the commands (%v): run make generate", err)
	}
}

func reference(root *cobra.Command) string {
	var b strings.Builder
	b.WriteString("# Command reference\n\n`make generate` writes this page from the help texts. `sluice help COMMAND` adds examples, and " +
		"[CLI reference](cli.md) covers\nconnections, offsets, output and exit codes.\n\n| command | purpose |\n| --- | --- |\n")
	for _, cmd := range root.Commands() {
		if cmd.IsAvailableCommand() {
			fmt.Fprintf(&b, "| [`%s`](#%s) | %s |\n", cmd.Name(), cmd.Name(), cmd.Short)
		}
	}
	b.WriteString("\n## Flags of all commands\n\n```text")
	helpFlags(&b, "Connection flags", root.PersistentFlags(), isConnection)
	helpFlags(&b, "Login flags", root.PersistentFlags(), isLoginFlag)
	helpFlags(&b, "Global flags", root.PersistentFlags(), func(f *pflag.Flag) bool { return !isConnection(f) && !isLoginFlag(f) })
	b.WriteString("```\n")
	referenceOfChildren(&b, root, "##")
	return b.String()
}

func referenceOfChildren(b *strings.Builder, parent *cobra.Command, heading string) {
	for _, cmd := range parent.Commands() {
		if !cmd.IsAvailableCommand() {
			continue
		}
		fmt.Fprintf(b, "\n%s %s\n\n%s.\n", heading, strings.TrimPrefix(cmd.CommandPath(), "sluice "), cmd.Short)
		if cmd.HasAvailableSubCommands() && cmd.Long == "" {
			referenceOfChildren(b, cmd, heading+"#")
			continue
		}
		fmt.Fprintf(b, "\n```text\n%s\n", usageLine(cmd))
		if cmd.Long != "" {
			fmt.Fprintf(b, "\n%s\n", strings.TrimSpace(cmd.Long))
		}
		helpFlags(b, "Flags", cmd.LocalNonPersistentFlags(), func(f *pflag.Flag) bool { return f.Name != "help" })
		b.WriteString("```\n")
		referenceOfChildren(b, cmd, heading+"#")
	}
}
