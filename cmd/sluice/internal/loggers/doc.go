// Package loggers lets an operator change a broker's log levels at run time (KIP-412). A logger is a value of the
// "component" attribute. A logger without a level of its own follows the root logger.
//
// ForJournal and Follow adapt the log to systemd: to the journal's priorities, and to the status of a unit.
//
// Levels are not stored. The package starts no goroutines.
package loggers
