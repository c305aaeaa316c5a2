// Package sso logs the console's users in with OpenID Connect's authorization code flow and PKCE.
// docs/security/single-sign-on.md describes it for users.
//
//	Load ► Provider.Start ► the browser visits the provider ► Provider.Finish ► authn.IDTokens
//
// Invariants:
//
//	O1  A broker stores nothing between Start and Finish. The browser keeps the Login, so any broker can finish it.
//	O2  The provider does not grant access by itself: Load requires allowed groups, or an authorizer that denies by default.
//	O3  A claim cannot select a user who has a password on the broker.
//	O4  Only logins through the provider wait for it. Its calls have a deadline, a size limit and a concurrency limit.
//	O5  No error contains a code, a token, the secret, or free text of the provider, which may repeat them.
//
// Goroutines: Provider.Probe starts one, and Provider.Close ends it.
package sso
