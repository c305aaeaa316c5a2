package cli

import (
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/manual"
)

func (e *env) docsCommand() *cobra.Command {
	var form string
	var search bool
	cmd := &cobra.Command{
		Use:   "docs [PAGE | --search WORDS]",
		Short: "List, print or search the pages of the manual",
		Long: `The manual is part of this binary. PAGE is a name from the list, or its last part. A page is printed as Markdown.
PAGE#SECTION prints one section, named by its heading or as in a link.`,
		Example: `  sluice docs
  sluice docs operate/recover | less
  sluice docs develop/topics#retention
  sluice docs --search add broker`,
		ValidArgsFunction: func(*cobra.Command, []string, string) (names []string, _ cobra.ShellCompDirective) {
			pages, _ := manual.Pages() // Without a manual there is nothing to complete.
			for _, p := range pages {
				names = append(names, p.Name)
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case search:
				return e.searchDocs(form, strings.Join(args, " "))
			case len(args) > 0 && cmd.Flags().Changed("output"):
				return usagef("a page is printed as Markdown; -o applies only to the list and to --search")
			case len(args) > 0:
				return e.printPage(strings.Join(args, " "))
			}
			pages, err := manual.Pages()
			if err != nil {
				return err
			}
			name := func(p manual.Page) string { return p.Name }
			return show(e, form, listing[manual.Page]{name: name, columns: []column[manual.Page]{
				{head: "PAGE", cell: name}, {head: "CONTENTS", cell: func(p manual.Page) string { return p.Summary }},
			}}, pages)
		},
	}
	cmd.Flags().BoolVarP(&search, "search", "s", false, "list the pages that match the words best, with excerpts")
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) printPage(name string) error {
	page, err := manual.Find(name)
	if err != nil {
		return err
	}
	text, err := page.Text("")
	if err != nil {
		return err
	}
	if _, heading, _ := strings.Cut(name, "#"); heading != "" {
		if section := manual.Section(text, heading); section != "" {
			text = section
		} else { // Messages of older releases cite headings that have changed.
			e.warn("%s has no section %q, so this is the whole page", page.Name, heading)
		}
	}
	_, err = io.WriteString(e.stdout, text)
	return err
}

func (e *env) searchDocs(form, query string) error {
	matches, absent, err := manual.Search(query)
	if err != nil {
		return err
	}
	if len(matches) == 0 {
		return failf(exitNotFound, "no page of the manual matches %q; try other words", query)
	}
	for _, word := range absent {
		e.warn("no page of the manual has the word %q, so these pages match only the others", word)
	}
	name := func(m manual.Match) string { return m.Name }
	return show(e, form, listing[manual.Match]{name: name, columns: []column[manual.Match]{
		{head: "PAGE", cell: name}, {head: "SECTION", cell: func(m manual.Match) string { return m.Section }},
		{head: "EXCERPT", cell: func(m manual.Match) string { return m.Excerpt }},
	}}, matches)
}
