package avro

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/schema"
)

func record(fields string) string {
	return strings.ReplaceAll(`{'type':'record','name':'User','namespace':'shop','fields':[`+fields+`]}`, "'", `"`)
}

// Goal: a difference names its field, also through a reference. Method: an enum that loses a symbol.
func TestMisreads(t *testing.T) {
	with := func(symbols string) schema.Parsed {
		s, err := Language{}.Parse(record(`{'name':'state','type':'State'}`),
			[]schema.Source{{Name: "shop.State", Text: `{"type":"enum","name":"shop.State","symbols":[` + symbols + `]}`}})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	few, many := with(`"A"`), with(`"A","B"`)
	if got := few.Misreads(many); many.Misreads(few) != nil || len(got) != 1 || !strings.Contains(got[0], "state") {
		t.Error(got, many.Misreads(few))
	}
}

// Goal: spellings have one identity, and what a reader would notice makes another. Method: a table.
func TestIdentity(t *testing.T) {
	first := Language{}.Identity(record(`{'name':'a','type':['null','User','int']}`))
	for text, same := range map[string]bool{
		"\ufeff{\r\n" + `"fields":[{"type":["null","shop.User",{"type":"int"}],"name":"a"}], "name":"shop.User","type":"record"}`: true,
		record(`{'name':'a','type':['null','User','int'],'default':null}`):                                                        false,
		record(`{'name':'a','type':['null','User',{'type':'int','logicalType':'date'}]}`):                                         false,
	} {
		if (Language{}.Identity(text) == first) != same {
			t.Errorf("%s: the same is not %t", text, same)
		}
	}
}

// Goal: records that double with each line are rejected at once, by their fields or by their defaults. Method: sixty of them;
// five are the control, and so is a record that may hold itself.
func TestExpansion(t *testing.T) {
	for _, twice := range []string{`'t%[1]d'`, `{'type':'array','items':'t%[1]d'},'default':[{}]`, `['t%[1]d','null'],'default':{}`} {
		for levels, refused := range map[int]bool{5: false, 60: true} {
			fields := `{'name':'self','type':['null','User'],'default':null},{'name':'z','type':{'type':'record','name':'t0','fields':[]}}`
			for i := range levels {
				fields += fmt.Sprintf(`,{'name':'f%[1]d','type':{'type':'record','name':'t%[2]d','fields':[`+
					`{'name':'a','type':`+twice+`},{'name':'b','type':`+twice+`}]}}`, i, i+1)
			}
			if _, err := (Language{}).Parse(record(fields), nil); errors.Is(err, errExpands) != refused || !refused && err != nil {
				t.Errorf("%d times %s: %v", levels, twice, err)
			}
		}
	}
}

// Goal: a slip in the JSON is named by line and column. Method: a comma too many.
func TestSyntax(t *testing.T) {
	if _, err := (Language{}).Parse("{\r\n \"type\": \"int\",}", nil); err == nil || !strings.HasPrefix(err.Error(), "2:16: ") {
		t.Error(err)
	}
}

// FuzzParse. Goal: any text is rejected, or stored as the same schema. Method: its identity.
func FuzzParse(f *testing.F) {
	f.Add(record(`{'name':'a','type':{'type':'map','values':{'type':'array','items':['null','User']}},'default':{}}`))
	for _, c := range cases(f, "accepted") {
		f.Add(c[1])
	}
	f.Fuzz(func(t *testing.T, text string) {
		identity := Language{}.Identity(text)
		if s, err := (Language{}).Parse(text, nil); err == nil && (Language{}).Identity(s.Text()) != identity {
			t.Errorf("it is stored as another: %s", s.Text())
		}
	})
}
