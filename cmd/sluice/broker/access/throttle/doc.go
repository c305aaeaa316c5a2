// Package throttle measures the clients of one broker against their quotas and computes how long each must wait.
//
// Each tenant has a token bucket per kind of quota. The cost of a request is often known only afterwards and can exceed
// any burst, so a bucket can go into debt, which x/time/rate does not allow. The wait is the time to repay that debt.
//
// The package starts no goroutines and never sleeps.
package throttle
