// Package loss finds the stored records that a change of settings can delete or skip. Every front end that changes
// settings calls Of first.
//
// It compares the settings in force before and after the change, as package config resolves them on each broker
// (policy.go). It then drops the risks that no stored record is exposed to (stored.go). A shorter delete delay loses records
// that a restore could still bring back (delay.go).
//
// It follows the rules of package ops. Its goroutines, one per broker, end before Of returns.
package loss
