// Package limits lists, plans and changes the limits by prefix, and adds up what each prefix uses. The brokers judge every
// topic, also in a plan.
//
// Goroutines: one for each broker while Usage runs.
package limits
