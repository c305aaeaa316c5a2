// Command sasl produces a record over SASL_SSL with each Go client and each login of $LOGINS.
// compat/suites/clients/sasl/run starts it.
package main
