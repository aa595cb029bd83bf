from django.conf import settings
from django.contrib.auth.models import User
from django.db import connection
from django.http import HttpResponse
from django.urls import path


def front_page(request):
    """Needs a file that collectstatic has written, and the table that the version's migration has made."""
    version = (settings.STATIC_ROOT / "version.txt").read_text()
    with connection.cursor() as cursor:
        cursor.execute(f"select count(*) from table_{version}")
    return HttpResponse(version)


def administrators(request):
    return HttpResponse(",".join(user.username for user in User.objects.filter(is_superuser=True)))


urlpatterns = [path("", front_page), path("administrators", administrators)]
