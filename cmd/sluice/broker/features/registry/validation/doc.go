// Package validation checks produced records against the schema registry, as a batch.Validator.
//
// A key or value passes if it is null, or if it names a schema of the default context that has a live version under the
// topic's subject. With schema.validation.payload its bytes must also follow that schema.
//
// The package does no I/O and starts no goroutine. A check of JSON may wait for the memory budget.
package validation
