// Command sluice is a log broker that speaks Kafka's wire protocol, and its command line.
package main

import (
	"os"

	"github.com/sluicelog/sluice"
	"github.com/sluicelog/sluice/cmd/sluice/cli"
	"github.com/sluicelog/sluice/cmd/sluice/ops/manual"
	"github.com/sluicelog/sluice/docs"
)

func main() {
	postponeCollection()
	manual.Files, manual.Changelog = docs.Files, sluice.Changelog
	os.Exit(cli.Main(os.Args[1:], os.Environ(), os.Stdin, os.Stdout, os.Stderr))
}
