package authn

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const (
	nameClaimKey = "sasl.oauthbearer.sub.claim.name"
	oidcUserKey  = "sluice.console.oidc.user.claim"
	trustNameKey = "sluice.oauthbearer.trust.name.claim"
	namesAdvice  = "; see sluice docs security/single-sign-on"
)

var (
	// profileClaims are those of OpenID Connect and Entra ID that a person may be able to edit, without any verification.
	profileClaims = []string{"preferred_username", "name", "nickname", "given_name", "family_name", "middle_name", "phone_number", "upn", "unique_name"}
	// clientClaims name the application, so they are equal for everyone who uses the console.
	clientClaims = []string{"azp", "client_id", "clientId", "appid", "cid", "aud"}
	// consoleClaims select a user of the console whatever the listeners use. The console accepts only a verified email.
	consoleClaims = []string{"sub", "oid", "email"}
)

// oauthScopes returns the settings of each listener that has OAUTHBEARER.
func oauthScopes(static *config.Static) (all []scope) {
	for _, l := range config.NewResolver(static).Broker().Listeners {
		if l.UsesSASL() && slices.Contains(scope{static: static, listener: l.Name}.list("sasl.enabled.mechanisms"), OAuthBearer) {
			all = append(all, scope{static: static, listener: l.Name, mechanism: OAuthBearer})
		}
	}
	return all
}

func trustsNames(static *config.Static) bool { return static.Get(trustNameKey) == "true" }

// trustsName is also true below level 8, so that a rolling upgrade rejects no login that the other brokers accept.
func (v *oauthVerifier) trustsName() bool {
	return v.trustName || v.image != nil && v.image().FeatureLevel() < feature.Level8
}

// editable returns an error for a claim with which a person could take the name of another user.
func editable(claim string, trusted bool) error {
	if trusted || !slices.Contains(profileClaims, claim) {
		return nil
	}
	return errors.New(nameClaimKey + " is " + claim + ", so every token is rejected from feature level 8: a person who can edit this claim " +
		"gets the ACLs of another user; name another claim, or set " + trustNameKey + "=true if the provider forbids editing it" + namesAdvice)
}

// hasVerifiedEmail reports whether the provider has verified the email claim.
func (c claims) hasVerifiedEmail() bool {
	return string(c.all["email_verified"]) == "true" || c.has("email_verified", "true")
}

// RejectsNames returns why a listener rejects the name in every OAuth token from level 8, or nil.
func (s *Service) RejectsNames() (err error) {
	for _, verifier := range s.current().oauth {
		err = cmp.Or(err, editable(verifier.nameClaim, verifier.trustName))
	}
	return err
}

// checkNames warns of a listener on which a person could take another name.
func (l *loader) checkNames(settings scope, claim string) {
	trusted := trustsNames(settings.static)
	if err := editable(claim, trusted); err != nil {
		l.warn(settings, nameClaimKey, err.Error())
	} else if claim == "email" && !trusted {
		l.warn(settings, nameClaimKey, nameClaimKey+" is email: tokens need email_verified, and a person who can edit her address escapes a Deny; "+
			"name another claim, or set "+trustNameKey+"=true if the provider forbids editing it"+namesAdvice)
	}
	if others := l.service.oauth; len(others) > 0 && others[0].nameClaim != claim {
		l.warn(settings, nameClaimKey, nameClaimKey+" is "+claim+", but "+others[0].nameClaim+" on another listener, so a Deny for "+
			"a person may miss her other name"+namesAdvice)
	}
}

// consoleNames returns the claim that selects the user of the console, and the one that is only displayed, if any.
func consoleNames(static *config.Static) (name, display string) {
	var ofClients []string
	for _, listener := range append(oauthScopes(static), scope{static: static}) {
		if claim := listener.get(nameClaimKey); !slices.Contains(clientClaims, claim) && editable(claim, trustsNames(static)) == nil {
			ofClients = append(ofClients, claim)
		}
	}
	own := static.Get(oidcUserKey)
	switch {
	case slices.Contains(consoleClaims, own) || slices.Contains(ofClients, own):
		return own, ""
	case len(ofClients) == 0:
		return "sub", own
	}
	return ofClients[0], own
}

// twoNames returns why a person's access token and ID token can have different names, or "".
func twoNames(issuer, listenerClaim, consoleClaim string) string {
	at := func(domains ...string) bool {
		u, err := url.Parse(issuer)
		return err == nil && slices.ContainsFunc(domains, func(domain string) bool { return strings.HasSuffix("."+u.Hostname(), "."+domain) })
	}
	okta := at("okta.com", "oktapreview.com", "okta-emea.com")
	switch {
	case okta && listenerClaim == "uid" && consoleClaim == "sub": // Both are the user's id.
	case listenerClaim != consoleClaim:
		return "it names users by the claim " + listenerClaim + ", and single sign-on by " + consoleClaim
	case consoleClaim == "sub" && at("login.microsoftonline.com", "sts.windows.net"):
		return "Entra ID's sub differs for each application"
	case consoleClaim == "sub" && okta:
		return "Okta's sub is the user's id in an ID token, but can be the login in an access token"
	}
	return ""
}
