// Package settings reads and changes the settings of topics, groups and brokers, and converts the units of their values.
// It follows the rules of package ops and starts no goroutine.
package settings
