"""Prints a signed token from the authorization code flow: fetch_token.py ISSUER CLIENT_ID [USER [GROUP...]]."""
import sys

import httpx

issuer, client_id = sys.argv[1:3]
user, *groups = sys.argv[3:] or ["alice"]
redirect = {"redirect_uri": issuer + "/callback"}
with httpx.Client(base_url=issuer, trust_env=False) as provider:
    provider.put(f"/users/{user}", json={"groups": groups}).raise_for_status()
    query = {"client_id": client_id, "response_type": "code", "scope": "openid", **redirect}
    location = provider.post("/oauth2/authorize", params=query, data={"sub": user}).headers["location"]
    grant = {"grant_type": "authorization_code", "code": httpx.URL(location).params["code"], **redirect}
    print(provider.post("/oauth2/token", data=grant, auth=(client_id, "secret")).json()["id_token"])
