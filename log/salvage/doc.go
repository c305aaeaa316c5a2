// Package salvage defines the values that the store and the planner of an unclean recovery exchange.
package salvage
