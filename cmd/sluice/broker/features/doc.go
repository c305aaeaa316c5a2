// Package features lists the features of a broker. Each has a folder here and a row in All; package host describes what
// a row provides. The assembly starts and closes the rows, and admin reads their metrics.
package features
