"""The health check and the uploads of a production site. grid_settings.py enables both. You may edit this file."""

from collections.abc import Callable

from django.conf import settings
from django.db import connection
from django.http.request import HttpRequest
from django.http.response import HttpResponse, HttpResponseBase
from django.urls import is_valid_path
from django.views.static import serve

Handler = Callable[[HttpRequest], HttpResponseBase]


def health(get_response: Handler) -> Handler:
    """Answers the check if the host is allowed, the URLs and their views load, and the database accepts a login."""

    def middleware(request: HttpRequest) -> HttpResponseBase:
        if request.path != "/.grid/health":
            return get_response(request)
        request.get_host()
        is_valid_path("/")
        connection.ensure_connection()
        return HttpResponse("ok\n", content_type="text/plain")

    return middleware


def uploads(get_response: Handler) -> Handler:
    """Serves MEDIA_URL to every visitor, except the paths for which the project has a view."""

    def middleware(request: HttpRequest) -> HttpResponseBase:
        prefix = settings.MEDIA_URL
        is_upload = prefix not in ("", "/") and request.path.startswith(prefix)
        if not is_upload or is_valid_path(request.path_info):
            return get_response(request)
        response = serve(request, request.path.removeprefix(prefix), document_root=settings.MEDIA_ROOT)
        # An uploaded page must not run scripts as the site. Browsers show no PDF in a sandbox.
        if response.get("Content-Type") != "application/pdf":
            response["Content-Security-Policy"] = "sandbox"
        return response

    return middleware
