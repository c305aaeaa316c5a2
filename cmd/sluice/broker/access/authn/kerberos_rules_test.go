package authn

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos"
)

const kafkaNamesFile = "testdata/kerberos_names.tsv"

var recordRules = flag.Int("record-rules", 0, "record Kafka's names for this many generated lists of Kerberos rules (needs a JDK)")

func generateRule(random *rand.Rand) string {
	pick := func(choices string) string {
		all := strings.Split(choices, " ")
		return all[random.IntN(len(all))]
	}
	rarely := func(rare, usual string) string {
		if random.IntN(15) == 0 {
			return pick(rare)
		}
		return pick(usual)
	}
	if random.IntN(6) == 0 {
		return rarely("default DEFAULT/L RULE:", "DEFAULT")
	}

	rule := "RULE:[" + rarely("0:$0 3:$3 :$1 1:$2 2:$ 1: 2:$1/$2 01:$01 1:$10", "1:$1 1:$1@$0 1:$0-$1 2:$1 2:$1@$0 2:$2.$1 2:x$1$1") + "]"
	rule += rarely("() ((a|b).*) ([) (*) (a", `   (.*) (.*@A.TEST) (.*\QB.TEST\E$) (^a.*) (alice|kafka) ([a-z]+) (\w+@.*) (lic) ([^@]*)`)
	if random.IntN(4) > 0 {
		rule += "s/" + rarely("( [ +", `@.* @.* .* (.*)@(.*) ^(.) a a* a*?  $ \. [@.-] (a)|l (?i)a.test (?<n>[a-k]+) .? ^a| (\d*)`)
		rule += "/" + rarely(`$ \ $9 ${n} @ $x`, `  x _ $0$0 $1 $2$1 $11 \$1 \\`) + rarely(" /G", "/ /g")
	}
	return rule + rarely("/l //L LU /g", "   / /L /U L U")
}

func recordKafkaNames(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var principals []string
	for _, name := range strings.Fields("alice Baa.7 ADMİNß kafka/h1.a.test alice/Admin a/b/c") {
		principals = append(principals, name+"@A.TEST", name+[]string{"@B.TEST", "@a.test", "@AxTEST"}[random.IntN(3)])
	}

	lines := []string{strings.Join(principals, "\t")}
	for range *recordRules {
		var rules []string
		for range 1 + random.IntN(3) {
			rules = append(rules, generateRule(random))
		}
		lines = append(lines, strings.Join(rules, ","))
	}

	jars, err := exec.Command("../../../../../compat/rigs/kafka/kafka", "classpath").Output()
	check(t, err)
	java := exec.Command("java", "-cp", strings.TrimSpace(string(jars)), "testdata/KerberosNames.java")
	java.Stdin = strings.NewReader(strings.Join(lines, "\n"))
	names, err := java.Output()
	check(t, err)
	check(t, os.WriteFile(kafkaNamesFile, names, 0o644))
}

// TestKerberosNamesMatchKafka compares with the recorded results of Kafka's KerberosShortNamer. "!" is a failed login.
func TestKerberosNamesMatchKafka(t *testing.T) {
	if *recordRules > 0 {
		recordKafkaNames(t)
	}
	recorded, err := os.ReadFile(kafkaNamesFile)
	check(t, err)
	lines := strings.Split(strings.TrimSuffix(string(recorded), "\n"), "\n")

	for _, line := range lines[1:] {
		text, results, _ := strings.Cut(line, "\t")
		var got, want []string
		for name := range strings.SplitSeq(results, "\t") {
			want = append(want, cmp.Or(name, "!")) // Only Kafka admits a user without a name.
		}

		rules, err := parseKerberosRules(strings.Split(text, ","), "A.TEST")
		for principal := range strings.SplitSeq(lines[0], "\t") {
			name, _ := rules.apply(kerberos.ParsePrincipal(principal, ""))
			got = append(got, cmp.Or(name, "!"))
		}
		if err != nil {
			got = []string{"invalid"}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s:\n got %q\nwant %q", text, got, want)
		}
	}
}

func FuzzKerberosRules(f *testing.F) {
	f.Add(`RULE:[2:$1@$0](.*@B)s/(.*)@.*/$1/g/L,DEFAULT`, "App/host@B")
	f.Add("DEFAULT", "admin@B@A")
	f.Add("DEFAULT", "admin\n@A")
	f.Add("DEFAULT", "/host@A")

	f.Fuzz(func(t *testing.T, text, principal string) {
		rules, err := parseKerberosRules(strings.Split(text, ","), "A")
		if err != nil {
			return
		}

		rules.flaws()
		if name, err := rules.apply(kerberos.ParsePrincipal(principal, "")); err == nil && (name == "" || strings.ContainsAny(name, "/@\n")) {
			t.Errorf("the name is %q", name)
		}
	})
}
