package node

import "testing"

func TestWithoutWireFormat(t *testing.T) {
	const response = `{"behind":{"n":2,"first":["t-0"]},"stops":{"n":1},"always":{}}`
	if body, err := methodWithout.Request.Encode(12); err != nil || string(body) != "12" || methodWithout.ID != 0x201 {
		t.Errorf("method %#x: request %s, %v", methodWithout.ID, body, err)
	}
	body, err := methodWithout.Response.Encode(standing{Behind: some{2, []string{"t-0"}}, Stops: some{N: 1}})
	if err != nil || string(body) != response {
		t.Errorf("response %s, %v", body, err)
	}
}
