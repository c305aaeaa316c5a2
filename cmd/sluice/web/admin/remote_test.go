package admin

import "testing"

func TestUnreadWireFormat(t *testing.T) {
	body, err := methodUnread.Request.Encode([]asked{{"id", 2, 3}})
	if err != nil || string(body) != `[{"t":"id","p":2,"o":3}]` {
		t.Errorf("request %s, %v", body, err)
	}
	body, err = methodUnread.Response.Encode([]told{{true, 4, 5, true, nil}, {}})
	if err != nil || string(body) != `[{"k":true,"e":4,"ts":5,"late":true},{"ts":0}]` {
		t.Errorf("response %s, %v", body, err)
	}
}
