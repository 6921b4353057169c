package budget

import "testing"

// Goal: buffers that grow as far as Hold lets them stay within the pool, and are told to shrink when it is overfull. Method: a hundred
// of five clients grow in turns.
func TestHold(t *testing.T) {
	p := NewPool(64 << 20)
	var accounts []*Account
	for i := range 100 {
		accounts = append(accounts, p.Account(string(rune('a'+i%5))))
	}
	for range 10 {
		for _, a := range accounts {
			a.Hold(a.Hold(a.Held()))
		}
	}
	if used := p.Usage(0).Used; used > p.Limit() || used < p.Limit()*9/10 {
		t.Fatalf("they hold %d of %d bytes", used, p.Limit())
	}
	accounts[1].Force(1 << 20)
	if held := accounts[0].Held(); accounts[0].Hold(held) >= held {
		t.Fatal("a buffer is not told to shrink")
	}
	for _, a := range accounts {
		a.Hold(0)
	}
	if u := p.Usage(1); u.Used != 0 || len(u.Holders) != 0 {
		t.Fatalf("usage at the end is %+v", u)
	}
}
