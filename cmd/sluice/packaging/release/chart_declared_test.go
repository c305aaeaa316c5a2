package main

import (
	"fmt"
	"strings"
	"testing"
)

const (
	withTopic  = `--set-json=topics=[{"name":"a"}]`
	withUser   = `--set-json=users=[{"name":"shop","existingSecret":"shop-login"}]`
	withSchema = `--set-json=schemas=[{"subject":"s","type":"avro","schema":"\"string\""}]`
)

func TestChartDeclaredResources(t *testing.T) {
	t.Parallel()
	secured := []string{withTLS, withSASL, withHTTP}
	plain := render(t, secured...)
	m := render(t, append(secured, withSchema,
		`--set-json=topics=[{"name":"a","config":{"retention.ms":604800000,"retention.bytes":"9223372036854775807"}},{"name":"b"}]`,
		`--set-json=views=[{"name":"v","source":"a","filter":"key = '{{ .Release.Name }} $(HOME)\n---\n<no value>'"}]`,
		`--set-json=users=[{"name":"a","existingSecret":"logins"},{"name":"b","existingSecret":"logins","passwordKey":"b"}]`)...)

	for file, want := range map[string]string{
		"topics.yaml": `{"topics": [{"config":{"retention.bytes":"9223372036854775807","retention.ms":604800000},"name":"a"},` + "\n" + `{"name":"b"}]}`,
		"views.yaml":  `{"views": [{"filter":"key = '{{ .Release.Name }} $(HOME)\n---\n\u003cno value\u003e'","name":"v","source":"a"}]}`,
		"users.yaml": `{"users": [{"name":"a","password_file":"/etc/sluice/secrets/logins/password"},` + "\n" +
			`{"name":"b","password_file":"/etc/sluice/secrets/logins/b"}]}`,
		"acls.yaml": `{"acls": []}`,
	} {
		if got := m["ConfigMap/sluice-values"].Data[file]; got != want {
			t.Errorf("%s is\n%s\nwant\n%s", file, got, want)
		}
	}

	pod := string(m["Job/sluice-apply"].Spec.Template)
	contains(t, pod, `"optional":true,"secretName":"logins"`, "-Xsecurity.protocol=SASL_SSL")
	if strings.Count(pod, "/etc/sluice/secrets/logins") != 1 || strings.Contains(pod, "REGISTRY_USER_INFO") {
		t.Errorf("the Job must mount each Secret once, and send no password without TLS: %s", pod)
	}
	if string(m["StatefulSet/sluice"].Spec.Template) != string(plain["StatefulSet/sluice"].Spec.Template) {
		t.Error("declared resources would restart the brokers")
	}
	if len(m) != len(plain)+2 {
		t.Errorf("the release has %d objects with declared resources, and %d without", len(m), len(plain))
	}
}

func TestChartApplyHook(t *testing.T) {
	t.Parallel()
	hook := func(args ...string) string {
		return succeed(t, helmTemplate(t, append(args, "--show-only=templates/hooks-apply.yaml")...))
	}

	// Argo CD compares only the objects that are no hooks.
	text := hook(withTopic)
	contains(t, text, "helm.sh/hook: post-install,post-upgrade\n", `helm.sh/hook-weight: "1"`)
	if n := strings.Count(text, "helm.sh/hook:"); n != 1 {
		t.Errorf("only the Job must be a hook, but %d objects are", n)
	}

	if strings.Contains(hook(withTopic, "--set=stoppedNodes={0}"), "kind: Job") {
		t.Error("an upgrade that stops brokers would wait for them")
	}
	contains(t, hook(withSASL, withHTTP, withSchema, "--set=hooks.allowPlaintextLogin=true"), "SLUICE_SCHEMA_REGISTRY_USER_INFO")
}

func TestChartRejectsDeclaredResources(t *testing.T) {
	t.Parallel()
	for message, args := range map[string][]string{
		"users needs sasl.enabled":                  {withUser},
		"remove shop from users":                    {withUser, withSASL, "--set=sasl.user=shop"},
		"'password' not allowed":                    {withUser, withSASL, "--set=users[0].password=text"},
		"acls needs sasl.enabled":                   {"--set=acls[0].principal=shop"},
		"schemas needs registry.enabled":            {withSchema},
		"hooks.allowPlaintextLogin":                 {withSchema, withSASL, withHTTP},
		"--set-file 'schemas[0].schema=FILE'":       {withTLS, withSASL, withHTTP, "--set=schemas[0].file=a.avsc"},
		"0.14 or later":                             {withTopic, "--set=image.tag=0.13.0"},
		"/topics/0/name":                            {"--set=topics[0].name=false"},
		"topics[0][config][retention.ms] in quotes": {`--set-json=topics=[{"name":"a","config":{"retention.ms":9223372036854775807}}]`},
	} {
		_, err := output(helmTemplate(t, args...))
		_, printed, _ := strings.Cut(fmt.Sprint(err), "exit status") // The error begins with the arguments.
		contains(t, printed, message)
	}
}

func TestChartReachesTheRegistryThatABrokerNames(t *testing.T) {
	t.Parallel()
	text := succeed(t, helmTemplate(t, "--set=registry.enabled=true,registry.allowAnonymous=true", "--set=replicas=3", "--show-only=templates/services.yaml"))
	if n := strings.Count(text, "port: 8081"); n != 3 {
		t.Errorf("%d Services have the registry's port, want that of each broker:\n%s", n, text)
	}
}
