"""Prints a signed token for alice, from the authorization code flow: fetch_token.py ISSUER CLIENT_ID."""
import sys

import httpx

issuer, client_id = sys.argv[1:]
redirect = {"redirect_uri": issuer + "/callback"}
with httpx.Client(base_url=issuer, trust_env=False) as provider:
    query = {"client_id": client_id, "response_type": "code", "scope": "openid", **redirect}
    location = provider.post("/oauth2/authorize", params=query, data={"sub": "alice"}).headers["location"]
    grant = {"grant_type": "authorization_code", "code": httpx.URL(location).params["code"], **redirect}
    print(provider.post("/oauth2/token", data=grant, auth=(client_id, "secret")).json()["id_token"])
