package kafkatools

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// flags parses a command line as joptsimple does for Kafka's tools: a flag has one or two dashes, and no abbreviation.
type flags struct {
	set *pflag.FlagSet
	// names maps each spelling to its flag.
	names    map[string]string
	repeated map[string]bool
	// operands are the arguments after the verb, for a tool that declares "...".
	operands []string
}

// newFlags reads a list of declarations:
//
//	list         a switch
//	topic=       takes a value
//	config=*     takes a value, and may be repeated
//	codec=?gzip  takes a value, or else has this one
//	old>new      is another name
//	...          allows operands
func newFlags(declarations string) *flags {
	f := &flags{set: pflag.NewFlagSet("", pflag.ContinueOnError), names: map[string]string{}, repeated: map[string]bool{}}
	for word := range strings.FieldsSeq(declarations) {
		if alias, target, ok := strings.Cut(word, ">"); ok {
			f.names[alias] = target
			continue
		}
		if word == "..." {
			f.operands = []string{}
			continue
		}

		name, kind, takesValue := strings.Cut(word, "=")
		f.names[name] = name
		f.repeated[name] = kind == "*"
		if takesValue {
			f.set.StringArray(name, nil, "")
			f.set.Lookup(name).NoOptDefVal = strings.TrimLeft(kind, "*?")
		} else {
			f.set.Bool(name, false, "")
		}
	}
	return f
}

func (f *flags) resolve(given string) (*pflag.Flag, error) {
	switch name := f.names[given]; {
	case name != "":
		return f.set.Lookup(name), nil
	case given == "zookeeper" || given == "authorizer-properties" || given == "z":
		return nil, usagef("there is no ZooKeeper: replace --%s and its value with --bootstrap-server HOST:9092", given)
	}
	return nil, usagef("--%s is not supported", given)
}

// canonical spells each flag as pflag expects it, and returns the other arguments separately.
func (f *flags) canonical(args []string) (spelled, rest []string, err error) {
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		given, value, attached := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(arg, "-"), "-"), "=")
		if !strings.HasPrefix(arg, "-") || given == "" {
			if strings.TrimSpace(arg) != "" { // A folded line in YAML can leave a blank argument.
				rest = append(rest, arg)
			}
			continue
		}

		flag, err := f.resolve(given)
		if err != nil {
			return nil, nil, err
		}
		switch isSwitch := flag.Value.Type() == "bool"; {
		case isSwitch && attached:
			return nil, nil, usagef("--%s takes no value", flag.Name)
		case attached:
		case isSwitch, flag.NoOptDefVal != "" && (len(args) == 0 || strings.HasPrefix(args[0], "-")):
			value = flag.NoOptDefVal
		case len(args) == 0:
			return nil, nil, usagef("--%s needs a value", flag.Name)
		default:
			value = args[0]
			args = args[1:]
		}
		spelled = append(spelled, "--"+flag.Name+"="+value)
	}
	return spelled, rest, nil
}

// parse requires the verb, unless that is empty.
func (f *flags) parse(args []string, verb string) error {
	// The flags of a verb that is not supported would hide that cause.
	if verb != "" && len(args) > 0 && !strings.HasPrefix(args[0], "-") && args[0] != verb {
		return usagef("the action %q is not supported, only %s", args[0], verb)
	}

	spelled, rest, err := f.canonical(args)
	if err != nil {
		return err
	}
	if err := f.set.Parse(spelled); err != nil {
		return usagef("%w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(f.repeated)) {
		if !f.repeated[name] && len(f.all(name)) > 1 {
			return usagef("--%s may be given only once", name)
		}
	}

	switch {
	case verb == "" || f.has("help") || f.has("version"):
	case len(rest) == 0 || rest[0] != verb:
		return usagef("only the action %s is supported", verb)
	default:
		rest = rest[1:]
	}
	if len(rest) > 0 && f.operands == nil && !f.has("help") {
		return usagef("unexpected argument %q", rest[0])
	}
	f.operands = rest
	return nil
}

func (f *flags) has(name string) bool { return f.set.Changed(name) }

// all returns the values of a flag. A switch has none, and neither has a flag that the tool lacks.
func (f *flags) all(name string) []string {
	if flag := f.set.Lookup(name); flag != nil {
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			return list.GetSlice()
		}
	}
	return nil
}

func (f *flags) get(name string) string {
	if values := f.all(name); len(values) > 0 {
		return values[0]
	}
	return ""
}

// number returns the value of a flag that fits in so many bits.
func (f *flags) number(name string, bits int, otherwise int64) (int64, error) {
	if !f.has(name) {
		return otherwise, nil
	}

	n, err := strconv.ParseInt(f.get(name), 10, bits)
	if err != nil {
		return 0, usagef("invalid --%s %q: expected an integer of %d bits", name, f.get(name), bits)
	}
	return n, nil
}

// pairs returns the values of a flag that takes key=value.
func (f *flags) pairs(name string) (map[string]string, error) {
	values := map[string]string{}
	for _, pair := range f.all(name) {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, usagef("invalid --%s: expected key=value", name)
		}
		values[strings.TrimSpace(key)] = value
	}
	return values, nil
}

// oneOf returns the only one of some flags that is given.
func (f *flags) oneOf(names ...string) (string, error) {
	given := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !f.has(name) })
	if len(given) != 1 {
		return "", usagef("specify exactly one of --%s", strings.Join(names, ", --"))
	}
	return given[0], nil
}

func (f *flags) require(names ...string) error {
	for _, name := range names {
		if !f.has(name) {
			return usagef("--%s is required", name)
		}
	}
	return nil
}

// only rejects the flags that an action would ignore.
func (f *flags) only(action, others string) (err error) {
	allowed := append(strings.Fields(others), action, "bootstrap-server", "command-config", "command-property", "timeout")
	f.set.Visit(func(flag *pflag.Flag) {
		if !slices.Contains(allowed, flag.Name) {
			err = usagef("--%s is not supported with --%s", flag.Name, action)
		}
	})
	return err
}

// usage returns a line for each flag.
func (f *flags) usage() (lines []string) {
	f.set.VisitAll(func(flag *pflag.Flag) {
		line := "--" + flag.Name
		for _, alias := range slices.Sorted(maps.Keys(f.names)) {
			if f.names[alias] == flag.Name && alias != flag.Name {
				line += ", --" + alias
			}
		}
		if flag.Value.Type() != "bool" {
			line += " VALUE"
		}
		lines = append(lines, line)
	})
	return lines
}
